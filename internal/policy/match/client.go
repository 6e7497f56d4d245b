package match

import (
	"cmp"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// ForClient returns the charge of a limit for one client, given by the values of the limit's
// key. Its cost is 0. It does not check whether the limit applies.
func ForClient(l *policy.CompiledLimit, seed Seed, parts []string) Charge {
	c := Charge{Quota: cmp.Or(l.PausedQuota(), l.Quota), Meter: l.Meter, Descriptor: AllDescriptors, Limit: l.ID}
	if e, ok := l.Override(parts); ok {
		c.apply(&e)
	}
	if !c.Deny && !c.Unlimited {
		h := hasher{seed: seed}
		c.Key = h.compute(l.ID, parts)
	}
	return c
}

// ForCounter is ForClient for a client of which only the counter's key and the index of its override are known, or -1.
func ForCounter(l *policy.CompiledLimit, key limit.Key, override int) Charge {
	c := Charge{Quota: cmp.Or(l.PausedQuota(), l.Quota), Meter: l.Meter, Descriptor: AllDescriptors, Limit: l.ID, Key: key}
	if override >= 0 {
		c.apply(l.Exception(override))
	}
	return c
}

// LastKnown changes the result of ForClient to the rate that the client last had, if that depends on its requests. Latest is the
// rule of the last row in its record, or nil.
func LastKnown(l *policy.CompiledLimit, c *Charge, latest *record.Rule) {
	if latest == nil || !l.DependsOnRequest() || c.Deny || c.Unlimited {
		return
	}
	from := l.From
	if e := l.ExceptionOf(latest.Variant); e != nil {
		c.apply(e)
		from = e.From
	} else if c.Meter != l.Meter { // the policy has given the client an override since
		return
	}
	if from != nil {
		p := &from.Rule.Like(latest).Params
		c.setTerms(from.Terms(p.Requests(), p.StartDay()))
	}
}
