package observe

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Matching says whether a limit's domain has had requests, and whether the limit has applied to one.
type Matching struct{ hasTraffic, matched bool }

func (m Matching) or(o Matching) Matching {
	return Matching{m.hasTraffic || o.hasTraffic, m.matched || o.matched}
}

// known drops what the status does not show.
func (m Matching) known() Matching { return Matching{m.hasTraffic, m.hasTraffic && m.matched} }

// MatchedStatus returns LimitStatus.Matched. The last status remembers what enforcers forget when they restart.
func (u *LimitUsage) MatchedStatus(shown []v1alpha1.LimitStatus) *bool {
	m := u.Matching
	if i := slices.IndexFunc(shown, func(s v1alpha1.LimitStatus) bool { return s.Name == u.Name }); i >= 0 && shown[i].Matched != nil {
		m = m.or(Matching{hasTraffic: true, matched: *shown[i].Matched})
	}
	if !m.hasTraffic {
		return nil
	}
	return &m.matched
}

// NeverMatchedText returns an addition to a condition's message, or "". It is not a warning, because some limits rarely apply.
func NeverMatchedText(limits []v1alpha1.LimitStatus) string {
	var names []string
	for i := range limits {
		if matched := limits[i].Matched; matched != nil && !*matched {
			names = append(names, limits[i].Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; never matched a request: " + strings.Join(names, ", ")
}
