package dropin

import (
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/request"
)

// The name of a rule contains its values, and one of them may be a customer's API key. Metrics keep that name, as those of
// envoyproxy/ratelimit do. This file gives logs and traces a name without such values.

// publicKeys name entries whose values come from the proxy's configuration, or describe what a request asks for.
var publicKeys = []string{"generic_key", "header_match", "query_match", "source_cluster", "destination_cluster", "path", "method"}

// maybeSecret reports whether the value of a node may be the key of one client.
func maybeSecret(n *ratelimit.Node) bool {
	return n.Value != "" && n.Value != n.Key && !strings.Contains(n.Value, "*") &&
		!slices.Contains(publicKeys, strings.ToLower(strings.TrimPrefix(n.Key, ":")))
}

// concealedQuota returns the quota of a rule under a name that has no secret.
func (r *rule) concealedQuota() *request.Quota {
	if !slices.ContainsFunc(r.Path, maybeSecret) {
		return &r.quota
	}
	name := r.Name
	if name == "" {
		var hashed ratelimit.Rule
		for _, n := range r.Path {
			next := &ratelimit.Node{Key: n.Key, Value: n.Value}
			if maybeSecret(n) {
				next.Value = denial.Hash(n.Value)
			}
			hashed.Path = append(hashed.Path, next)
		}
		name = hashed.String()
	}
	q := r.quota
	q.Limit = nameOf(r.Domain, name).Limit
	return &q
}

// conceal replaces the quotas of an answer by their concealed ones.
func (c *decision) conceal(ans *request.Answer) {
	applied := ans.Applied
	for i := range c.counted {
		r := c.rules[i]
		if ans.Verdict.Quota == &r.quota {
			ans.Verdict.Quota = r.concealed
		}
		ans.Descriptors[i].Quota = r.concealed
		applied[0].Quota = r.concealed
		applied = applied[1:]
	}
}
