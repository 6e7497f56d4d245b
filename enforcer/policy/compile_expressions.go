package policy

import "fmt"

func (c *compiler) compileExpressions(f *faults, field string, out *CompiledLimit, l *Limit) {
	if len(l.When) > MaxWhen {
		f.add(field+".when", "%d expressions: use at most %d, or join some with &&", len(l.When), MaxWhen)
	}
	if len(l.Key) > MaxKey {
		f.add(field+".key", "%d expressions: use at most %d", len(l.Key), MaxKey)
	}
	for i, source := range l.When {
		if e, err := c.expressions.bool(source); err != nil {
			f.addErr(fmt.Sprintf("%s.when[%d]", field, i), err)
		} else {
			out.When = append(out.When, e)
			out.Reads = out.Reads.Union(e.Reads())
		}
	}
	for i, source := range l.Key {
		if e, err := c.expressions.string(source); err != nil {
			f.addErr(fmt.Sprintf("%s.key[%d]", field, i), err)
		} else {
			out.Key = append(out.Key, e)
			out.Reads = out.Reads.Union(e.Reads())
		}
	}
	if l.InFlight != nil && l.InFlight.Slot != "" {
		e, err := c.expressions.string(l.InFlight.Slot)
		if err != nil {
			f.addErr(field+".inFlight.slot", err)
			return
		}
		out.Slot = e // not in Reads: the limit applies to requests without it too
	}
	if l.Cost == "" {
		return
	}
	e, err := c.expressions.int(l.Cost)
	if err != nil {
		f.addErr(field+".cost", err)
		return
	}
	out.Cost = e
	out.Reads = out.Reads.Union(e.Reads())
}
