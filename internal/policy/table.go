package policy

import (
	"regexp"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
)

// TableUse says how a limit depends on the table of its policy.
type TableUse struct {
	*expression.Table

	// ForCounting means that the conditions, the key or the cost read the row. Otherwise only the rate depends on it.
	ForCounting bool

	// Denies means that the limit denies while the table is missing. Otherwise it admits, with the quota Unlimited.
	Denies    bool
	Unlimited *request.Quota

	// Exact means that the limit has sharing Exact, so it still applies then.
	Exact bool
}

// TableName returns the name of the policy's table, or false if it has none.
func (p *Policy) TableName() (table.Name, bool) {
	if p.Table == nil {
		return table.Name{}, false
	}
	return table.Name{Namespace: p.Namespace, Name: p.Table.Name}, true
}

// TableNames returns the tables of all policies, sorted and each once.
func (d *Document) TableNames() (names []table.Name) {
	for i := range d.Policies {
		if name, ok := d.Policies[i].TableName(); ok {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, table.Name.Compare)
	return slices.Compact(names)
}

// selectTable makes the next expressions read the table of a policy.
func (c *compiler) selectTable(f *faults, p *Policy) {
	c.expressions.compiler.Issuer = p.Issuer
	c.expressions.compiler.Table = nil
	name, ok := p.TableName()
	if !ok {
		return
	}
	if name.Name == "" {
		f.add("spec.table.name", "a table needs a name")
	}
	key, err := c.expressions.string(p.Table.Key)
	if err != nil {
		f.addErr("spec.table.key", err)
		key, _ = c.expressions.string("''") // so that the limits report only their own errors
	}
	if key.Reads().JSON {
		f.add("spec.table.key", "the row must be known before the body arrives: read a header, a claim or a descriptor instead of request.json")
	}
	var rows *table.Current
	if c.snapshot.Tables != nil { // a Measurer has none
		rows = c.snapshot.Tables.Of(name)
	}
	c.expressions.useTable(key, rows)
}

// keyFromRow reports whether the key reads the row, and nothing else of a request.
func (l *CompiledLimit) keyFromRow() bool {
	readsRow := func(key *expression.String) bool { return key.Reads().Row }
	return slices.ContainsFunc(l.Key, readsRow) && !slices.ContainsFunc(l.Key, (*expression.String).ReadsRequest)
}

// noteTable sets CompiledLimit.Table. Call it when the limit has all its expressions.
func (c *compiler) noteTable(out *CompiledLimit, p *Policy, l *Limit, forCounting bool) {
	if !out.Reads.Row {
		return
	}
	m := &c.snapshot.Meters[out.Meter]
	out.Table = &TableUse{
		Table: c.expressions.compiler.Table, ForCounting: forCounting, Unlimited: exceptionQuota(p, l, true),
		Denies: m.OnUnreachable == Deny, Exact: m.Sharing == Exact,
	}
	if name, ok := p.TableName(); ok {
		c.snapshot.addTableReader(name, out)
	}
}

func (s *Snapshot) addTableReader(name table.Name, l *CompiledLimit) {
	if s.tableReaders == nil {
		s.tableReaders = map[table.Name][]*CompiledLimit{}
	}
	s.tableReaders[name] = append(s.tableReaders[name], l)
}

// TableReaders returns the limits that read a table. Don't change the result.
func (s *Snapshot) TableReaders(name table.Name) []*CompiledLimit { return s.tableReaders[name] }

// onlyConverts matches an expression such as int(row['day']).
var onlyConverts = regexp.MustCompile(`^\s*int\([^()?]*\)\s*$`)

// TableReads returns the tables of all policies, and what limits read of each.
func (s *Snapshot) TableReads() map[table.Name]table.Reads {
	all := map[table.Name]table.Reads{}
	for _, name := range s.Document.TableNames() {
		var reads table.Reads
		for _, l := range s.tableReaders[name] {
			for _, e := range l.expressions() {
				reads = reads.Union(e.Columns())
			}
			if c := l.Credits; c != nil {
				reads = reads.Union(table.Reads{Credits: c.columns()})
			}
			for _, from := range l.DaysFromRow() {
				if onlyConverts.MatchString(from.StartDay.Source()) {
					reads = reads.Union(table.Reads{Days: from.StartDay.Columns().Numbers})
				}
			}
		}
		all[name] = reads
	}
	return all
}

// ClientOfRow returns the values of the limit's key for the requests that have a row, which must be set in the input. It returns
// false if the row does not tell them.
func (l *CompiledLimit) ClientOfRow(rowKey string, in *expression.Input) (parts []string, ok bool) {
	return l.clientOfRow(rowKey, in, nil)
}

// clientOfRow also takes a typed value for each part that the row does not tell.
func (l *CompiledLimit) clientOfRow(rowKey string, in *expression.Input, typed []string) (parts []string, ok bool) {
	for _, key := range l.Key {
		var part string
		switch {
		case key.Source() == l.Table.Key.Source():
			part = rowKey
		case l.RowTells(key):
			part, _ = key.Eval(in) // a request would get "" too
		case len(typed) == 0:
			return nil, false
		default:
			part, _ = key.Spell(typed[0])
			typed = typed[1:]
		}
		parts = append(parts, part)
	}
	return parts, len(typed) == 0
}

// RowTells reports whether a part of the key is the same for all requests that have one row. The limit must have a table.
func (l *CompiledLimit) RowTells(part *expression.String) bool {
	return part.Source() == l.Table.Key.Source() || !part.ReadsRequest()
}

// ClientOfRowKey is ClientOfRow for the row with a key. typed has a value for each part that the row does not tell. It returns
// false if their number is wrong, or if there is no such row.
func (l *CompiledLimit) ClientOfRowKey(rowKey string, typed []string) (parts []string, ok bool) {
	rows := l.Table.Rows.Load()
	if rows == nil {
		return nil, false
	}
	row, ok := rows.Find(rowKey)
	if !ok {
		return nil, false
	}
	var in expression.Input
	in.SetRow(l.Table.Table, row)
	return l.clientOfRow(rowKey, &in, typed)
}

// DaysFromRow returns the rates whose start day depends only on the row, by their Meter.Variant.
func (l *CompiledLimit) DaysFromRow() map[uint16]*From {
	all := map[uint16]*From{}
	add := func(from *From) {
		if from != nil && from.StartDay != nil && from.StartDay.Reads().Row && !from.StartDay.ReadsRequest() {
			all[from.Rule.Variant] = from
		}
	}
	add(l.From)
	for _, o := range l.overrides.list() {
		add(o.exception.From)
	}
	return all
}

// VariantOfRow returns the Meter.Variant of a client whose row is set in the input. It returns false if the client has no
// rate, or if its requests select the rate.
func (l *CompiledLimit) VariantOfRow(parts []string, in *expression.Input) (variant uint16, ok bool) {
	o := l.overrides
	if o == nil {
		return 0, true
	}
	first := o.at(parts)
	for _, at := range o.plans {
		candidate := &o.all[at]
		if first >= 0 && first < at {
			break
		}
		if !candidate.matchClient(parts) {
			continue
		}
		if !slices.ContainsFunc(candidate.plan.when, (*expression.Bool).ReadsRequest) {
			if holds, _ := candidate.plan.holds(in, nil); holds {
				first = at
			}
		} else if l.ExceptionOf(uint16(at+1)) != nil {
			return 0, false
		}
	}
	variant = uint16(first + 1)
	return variant, variant == 0 || l.ExceptionOf(variant) != nil
}

// FromOf returns the rate.from of the rate with a Meter.Variant, or nil if that rate has none.
func (l *CompiledLimit) FromOf(variant uint16) *From {
	if e := l.ExceptionOf(variant); e != nil {
		return e.From
	}
	return l.From
}

// ReadsRequest reports whether the rate depends on more than the client's row.
func (f *From) ReadsRequest() bool {
	return (f.Requests != nil && f.Requests.ReadsRequest()) || (f.StartDay != nil && f.StartDay.ReadsRequest())
}

// HasSeveralPeriods reports whether an override has other periods than the limit's own rate.
func (s *Snapshot) HasSeveralPeriods(l *CompiledLimit) bool {
	own := &s.Meters[l.Meter].Params
	for _, o := range l.overrides.list() {
		if !own.SamePeriods(&s.Meters[o.exception.Meter].Params) {
			return true
		}
	}
	return false
}

// MayForgetUsage reports whether any override has Exception.ForgetsUsage.
func (l *CompiledLimit) MayForgetUsage() bool {
	for _, o := range l.overrides.list() {
		if o.exception.ForgetsUsage {
			return true
		}
	}
	return false
}

// HasRowKey reports whether the limit's key contains that of its table, so that no client has several rows.
func (l *CompiledLimit) HasRowKey() bool {
	return slices.ContainsFunc(l.Key, func(part *expression.String) bool { return part.Source() == l.Table.Key.Source() })
}
