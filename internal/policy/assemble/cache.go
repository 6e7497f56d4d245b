package assemble

import (
	"crypto/sha256"
	"encoding/json"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// Cache keeps the wire form of policies and the result of compiling them. So after a change,
// only the changed policy is compiled. It keeps the policies of the last Document. It is not
// safe for concurrent use.
type Cache struct {
	checks   map[version]*checked
	measurer policy.Measurer

	standalone bool // as in the current Input
}

// measured is a valid version of a policy.
type measured struct {
	*policy.Policy
	size policy.Size
}

// version identifies the text of a policy: by its UID and generation, or else by a digest.
type version struct {
	uid        string
	generation int64
	digest     [sha256.Size]byte
}

// hasGenerations reports whether each edit of a policy gives it a new generation. A file may have the UID of an object that was
// exported from a cluster, but its edits keep the generation.
func (c *Cache) hasGenerations(uid string) bool { return uid != "" && !c.standalone }

func (c *Cache) versionOf(p *policy.Policy) version {
	if c.hasGenerations(p.UID) {
		return version{uid: p.UID, generation: p.Generation}
	}
	text, _ := json.Marshal(p) // JSON can represent all its types
	return version{digest: sha256.Sum256(text)}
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
	known := c.of(c.versionOf(p))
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
	if !c.hasGenerations(string(p.UID)) {
		return with.policy(p)
	}
	known := c.of(version{uid: string(p.UID), generation: p.Generation})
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
