package assemble

import (
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Cache keeps the wire form of policies and the result of compiling them. So after a change,
// only the changed policy is compiled. It keeps the policies of the last Document. It is not
// safe for concurrent use. A nil Cache keeps nothing.
type Cache struct {
	checks map[version]*checked
}

// version identifies the text of a policy. Policies from files have no UID, so they are
// compiled each time.
type version struct {
	uid        string
	generation int64
}

type checked struct {
	policy   *policy.Policy // nil: not converted here yet, because the document came from an earlier run
	settings settings
	compiled bool
	err      error // result of compiling
	used     bool
}

// NewCache returns an empty Cache.
func NewCache() *Cache { return &Cache{checks: map[version]*checked{}} }

// compile returns the result of policy.CompilePolicy for p.
func (c *Cache) compile(p *policy.Policy) error {
	if c == nil || p.UID == "" {
		return policy.CompilePolicy(p)
	}
	known := c.of(version{p.UID, p.Generation})
	if !known.compiled {
		known.compiled, known.err = true, policy.CompilePolicy(p)
	}
	return known.err
}

// policy returns the wire form of a resource.
func (c *Cache) policy(p *v1alpha1.RateLimitPolicy, with settings) *policy.Policy {
	if c == nil || p.UID == "" {
		return with.policy(p)
	}
	known := c.of(version{string(p.UID), p.Generation})
	if known.policy == nil || known.settings != with {
		known.policy, known.settings = with.policy(p), with
	}
	return known.policy
}

// of returns the entry of a version, and marks it as used.
func (c *Cache) of(v version) *checked {
	known := c.checks[v]
	if known == nil {
		known = &checked{}
		c.checks[v] = known
	}
	known.used = true
	return known
}

// sweep removes entries that were not used since the last sweep.
func (c *Cache) sweep() {
	if c == nil {
		return
	}
	for v, known := range c.checks {
		if !known.used {
			delete(c.checks, v)
		}
		known.used = false
	}
}
