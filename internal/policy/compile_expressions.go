package policy

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// The values of Policy.Usage.
const (
	Auto      = "Auto"
	OpenAI    = "OpenAI"
	Anthropic = "Anthropic"
)

func (c *compiler) compileExpressions(f *faults, field string, out *CompiledLimit, p *Policy, l *Limit) {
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
		if e.Reads().JSON {
			f.add(field+".inFlight.slot", "a proxy that sends the body also returns the slot by itself: remove slot")
		}
		if e.Reads().Row {
			f.add(field+".inFlight.slot", "a row may change before the slot is returned: read a value of the request instead")
		}
		out.Slot = e // not in Reads: the limit applies to requests without it too
	}
	if l.Cost != "" {
		c.compileCost(f, field, out, p, l)
	}
}

func (c *compiler) compileCost(f *faults, field string, out *CompiledLimit, p *Policy, l *Limit) {
	e, err := c.expressions.int(l.Cost)
	if err != nil {
		f.addErr(field+".cost", err)
		return
	}
	out.DeniesInvalidCost = l.DeniesInvalidCost
	reads := e.Reads()
	out.Reads = out.Reads.Union(reads)
	if l.DeniesInvalidCost && !e.CanBeInvalid() {
		f.add(field+".onInvalidCost", "the cost converts no header, cookie or parameter to a number, and reads no field of the body: remove onInvalidCost")
	}
	if reads.Period {
		f.add(field+".cost", "only rate.from.requests and credits.bought can read period.start: move the comparison there")
	}
	if !reads.AfterResponse() {
		out.Cost = e
		return
	}
	// Every such cost needs the headers: their status tells a failed request from one whose usage is missing.
	out.ResponseCost = e
	out.Needs = request.Needs{Headers: true, Trailers: e.Lookups().Uses(expression.ResponseTrailer)}
	if reads.Usage {
		out.Needs.Usage = p.Usage
		out.AddsStreamOptions = p.Usage != Anthropic && !p.KeepsStreamOptions
		checkUsage(f, field, p)
	}
	if e.Lookups().Uses(expression.UsagePrice) {
		out.Prices = c.prices
		if len(p.Prices) == 0 {
			f.add(field+".cost", "usage.price needs a price list: add spec.usage.prices")
		}
	}
	switch {
	case l.InFlight != nil:
		f.add(field+".cost", "a request takes its slot before the response: remove cost, or use a rate instead of inFlight")
	case l.Sharing == Local.String():
		f.add(field+".sharing", "another enforcer may settle a cost from the response, so the count must be shared: remove sharing: Local, or use Exact")
	case l.Charge == WhenAdmitted:
		f.add(field+".charge", "a cost from the response is counted after the work, as with Always: remove charge")
	}
}

// checkUsage checks the policy of a limit that reads usage.*. Without a format, only applications can report the usage.
// They cannot do that for a route.
func checkUsage(f *faults, field string, p *Policy) {
	switch {
	case p.Usage == "" && len(p.Targets) > 0:
		f.add(field+".cost", "the proxy needs the format of the responses to read usage.*: set spec.usage.format to Auto")
	case p.Usage != "" && p.Usage != Auto && p.Usage != OpenAI && p.Usage != Anthropic:
		f.add("spec.usage.format", "%q: use Auto, OpenAI or Anthropic", p.Usage)
	}
}

// withImpliedCharge returns the limit with charge Always if its cost comes from the response.
func withImpliedCharge(out *CompiledLimit, l *Limit) *Limit {
	if out.ResponseCost == nil {
		return l
	}
	always := *l
	always.Charge = Always
	return &always
}

// markResponseCost sets Meter.ResponseCost in all meters of the limit that was compiled last.
func (c *compiler) markResponseCost(out *CompiledLimit) {
	for i := out.Meter; i < len(c.snapshot.Meters); i++ {
		c.snapshot.Meters[i].ResponseCost = out.ResponseCost != nil
	}
}

// Features returns what the limit needs of a front end.
func (l *CompiledLimit) Features() capability.Feature { return l.features }

// markQuotas notes in all quotas of a limit what it needs, and what its clients get.
func markQuotas(out *CompiledLimit, onDeny *request.OnDeny) {
	beyond := out.features.Has(capability.BeyondForwardAuth)
	out.Quota.BeyondForwardAuth = beyond
	out.Quota.ReadsUsage = out.Reads.Usage
	out.Quota.OnDeny = onDeny
	for _, o := range out.overrides.list() {
		if q := o.exception.Quota; q != nil { // nil in an invalid override
			q.BeyondForwardAuth = beyond
			q.ReadsUsage = out.Reads.Usage
			q.OnDeny = onDeny
		}
	}
}
