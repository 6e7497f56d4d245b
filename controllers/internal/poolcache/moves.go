package poolcache

import (
	"github.com/sluice-dev/sluice/controllers/internal/observe"
)

// Move is a change of the pool of a policy.
type Move struct {
	Policy observe.PolicyVersion // with the new pool
	From   string                // the pool that stopped enforcing it
}
