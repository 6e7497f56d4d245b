package assemble

import (
	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Cache keeps the wire form of policies and the result of compiling them. So after a change,
// only the changed policy is compiled. It keeps the policies of the last Document. It is not
// safe for concurrent use.
type Cache struct {
	checks   map[version]*checked
	measurer policy.Measurer
}

// measured is a valid version of a policy.
type measured struct {
	*policy.Policy
	size policy.Size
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
	size     policy.Size // results of compiling
	err      error
	used     bool
}

// NewCache returns an empty Cache.
func NewCache() *Cache { return &Cache{checks: map[version]*checked{}} }

// measure checks and measures a policy. With an error the result is nil.
func (c *Cache) measure(p *policy.Policy) (*measured, error) {
	known := &checked{}
	if p.UID != "" {
		known = c.of(version{p.UID, p.Generation})
	}
	if !known.compiled {
		known.compiled = true
		known.size, known.err = c.measurer.Measure(p)
	}
	if known.err != nil {
		return nil, known.err
	}
	return &measured{p, known.size}, nil
}

// policy returns the wire form of a resource.
func (c *Cache) policy(p *v1alpha1.RateLimitPolicy, with settings) *policy.Policy {
	if p.UID == "" {
		return with.policy(p)
	}
	known := c.of(version{string(p.UID), p.Generation})
	if known.policy == nil || known.settings != with {
		known.policy = with.policy(p)
		known.settings = with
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
	for v, known := range c.checks {
		if !known.used {
			delete(c.checks, v)
		}
		known.used = false
	}
}
