package source

import (
	"sync"
	"weak"

	"github.com/sluice-dev/sluice/config/crd"
	"github.com/sluice-dev/sluice/enforcer/internal/policies/source/schema"
)

// policySchema compiles the schema of RateLimitPolicy once, because that takes longer than reading most files.
var policySchema = sync.OnceValues(compileSchema)

func compileSchema() (*schema.Schema, error) { return schema.New(crd.RateLimitPolicies) }

// standaloneSchema lets the garbage collector free the schema between two changes of the files. Otherwise the schema would be
// about a third of a small enforcer's live memory.
var standaloneSchema struct {
	sync.Mutex
	weak.Pointer[schema.Schema]
}

// schema returns the schema of RateLimitPolicy for one Load. The caller must not keep it.
func (f *Files) schema() (*schema.Schema, error) {
	if !f.Standalone {
		return policySchema()
	}
	standaloneSchema.Lock()
	defer standaloneSchema.Unlock()
	if s := standaloneSchema.Value(); s != nil {
		return s, nil
	}
	s, err := compileSchema()
	standaloneSchema.Pointer = weak.Make(s)
	return s, err
}
