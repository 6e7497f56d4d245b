package assemble

import (
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy"
)

// apart returns the Outcome.Apart of a policy in force.
func (in *Input) apart(p *policy.Policy) string {
	global := p.GlobalLimits()
	if in.Database || len(global) == 0 {
		return ""
	}
	return fmt.Sprintf("EnforcerPool %s has no database, so limits with scope Global count only the requests of this pool (%s): "+
		"set spec.storage.postgres of the pool, or remove scope", in.Pool, strings.Join(global, ", "))
}
