package policy

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The versions of the wire form. A reader ignores unknown fields, and rejects documents with a higher version than its own. So a
// new field needs a new version if a limit would be counted wrongly without it. Decode accepts each version since 1, because
// journals and ConfigMaps may have them.
const (
	// NewestVersion is the highest version that this program reads.
	NewestVersion = 17

	// BaseVersion is the highest version that release 0.9 reads. A document has it unless a policy needs a higher one.
	BaseVersion = 16
)

// Needs returns the NewestVersion that an enforcer must have to load a policy, and the part of the policy that needs it. A field
// that comes with a higher version than BaseVersion gets a case here.
func (p *Policy) Needs() (version int, part string) {
	if field := p.fieldOfVersion17(); field != "" {
		return 17, field
	}
	return BaseVersion, "the policy"
}

// fieldOfVersion17 returns the first field that needs this version, or "".
func (p *Policy) fieldOfVersion17() string {
	if len(p.Prices) > 0 { // this covers usage.price, which does not compile without them
		return "spec.usage.prices"
	}
	for i := range p.Limits {
		if field := p.Limits[i].fieldOfVersion17(); field != "" {
			return fmt.Sprintf("spec.limits[%d].%s", i, field)
		}
	}
	return ""
}

func (l *Limit) fieldOfVersion17() string {
	if l.Credits != nil {
		return "credits"
	}
	if l.Rate.isComputedPerMinute() {
		return "rate.from with a period of a minute"
	}
	for i := range l.Overrides {
		if r := l.Overrides[i].Rate; r != nil && r.isComputedPerMinute() {
			return fmt.Sprintf("overrides[%d].rate.from with a period of a minute", i)
		}
	}
	return ""
}

func (r *Rate) isComputedPerMinute() bool {
	if r.From == (RateFrom{}) {
		return false
	}
	per, _, _ := ParsePer(r.Per) // Compile reports the error
	return per == limit.Minute
}
