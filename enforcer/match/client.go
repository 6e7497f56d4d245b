package match

import "github.com/sluice-dev/sluice/enforcer/policy"

// ForClient returns the charge of a limit for one client, given by the values of the limit's
// key. Its cost is 0. It does not check whether the limit applies.
func ForClient(l *policy.CompiledLimit, seed Seed, parts []string) Charge {
	c := Charge{Quota: l.Quota, Meter: l.Meter, Descriptor: AllDescriptors, Limit: l.ID}
	if e, ok := l.Override(parts); ok {
		c.apply(&e)
	}
	if !c.Deny && !c.Unlimited {
		h := hasher{seed: seed}
		c.Key = h.compute(l.ID, parts)
	}
	return c
}
