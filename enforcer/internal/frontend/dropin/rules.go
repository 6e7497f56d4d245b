package dropin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// rules is a configuration in force. It is immutable.
type rules struct {
	tree   *ratelimit.Tree
	all    []*rule // in the order of tree.Rules
	byName map[inspect.Name]*rule
}

// rule is a limit of the configuration, or one that a descriptor brings.
type rule struct {
	*ratelimit.Rule
	quota   request.Quota
	current *rlsv3.RateLimitResponse_RateLimit // shared by all answers, which only read it
	usage   *usage

	concealed *request.Quota // the quota as logs and traces name it

	series   [namings]*series // for hits without the values of entries; nil if a descriptor brings the limit
	byValue  bool             // the labels of its hits have values of entries
	metadata *structpb.Struct // nil without any; answers only read it
}

func newRule(r *ratelimit.Rule, name inspect.Name) *rule {
	requests := limit.Amount(r.RequestsPerUnit)
	if r.Unlimited {
		requests = limit.MaxAmount
	}
	next := &rule{
		Rule: r, usage: &usage{},
		quota: request.Quota{
			Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit,
			Requests: requests, Burst: requests, Per: limit.Span(ratelimit.Per(r.Unit)), Shadow: r.Shadow,
		},
		current: &rlsv3.RateLimitResponse_RateLimit{
			Name: r.Name, RequestsPerUnit: r.RequestsPerUnit, Unit: rlsv3.RateLimitResponse_RateLimit_Unit(rlsv3.RateLimitResponse_RateLimit_Unit_value[r.Unit]),
		},
	}
	next.concealed = next.concealedQuota()
	return next
}

func (r *rule) name() inspect.Name {
	return inspect.Name{Namespace: r.quota.Namespace, Policy: r.quota.Policy, Limit: r.quota.Limit}
}

// nameOf names a rule like the limit of a policy. The domain shop/edge/http is the policy edge/http in
// namespace shop, and the domain web is the policy web in namespace default.
func nameOf(domain, rule string) inspect.Name {
	domain, rule = strings.ToValidUTF8(domain, "?"), strings.ToValidUTF8(rule, "?") // for labels of metrics
	if namespace, name, ok := strings.Cut(domain, "/"); ok {
		return inspect.Name{Namespace: namespace, Policy: name, Limit: rule}
	}
	return inspect.Name{Namespace: "default", Policy: domain, Limit: rule}
}

// SetTree replaces the configuration. No count depends on it, so a change resets nothing. The result
// describes the rules as policies, for operators. It matches no request. The error names unusable
// metadata, whose rules are still in force.
func (s *Service) SetTree(tree *ratelimit.Tree) (_ *policy.Snapshot, problems error) {
	old := s.rules.Load()
	next := &rules{tree: tree, byName: map[inspect.Name]*rule{}}
	var policies []policy.Policy
	at := map[string]int{}
	for _, source := range tree.Rules {
		name := nameOf(source.Domain, source.String())
		for next.byName[name] != nil {
			name.Limit += "'"
		}
		r := newRule(source, name)
		if before := old.byName[name]; before != nil {
			r.usage = before.usage
		}
		r.byValue = r.Detailed || slices.ContainsFunc(r.Path, func(n *ratelimit.Node) bool { return n.ValueToMetric || n.HasKeyPattern() })
		problems = errors.Join(problems, r.convertMetadata())
		next.all = append(next.all, r)
		next.byName[name] = r
		if _, known := at[r.Domain]; !known {
			at[r.Domain] = len(policies)
			policies = append(policies, policy.Policy{Namespace: name.Namespace, Name: name.Policy, Domain: r.Domain})
		}
		if p := &policies[at[r.Domain]]; !r.Unlimited {
			p.Limits = append(p.Limits, r.describe())
		}
	}
	for _, t := range s.metrics.tables {
		t.setRules(next.all)
	}
	s.rules.Store(next)
	d := policy.New("ratelimit", policies)
	digests := d.Digests()
	return &policy.Snapshot{Document: d, Digest: digests.Document, PolicyDigests: digests.Policies}, problems
}

func (r *rule) convertMetadata() (err error) {
	if len(r.Metadata) == 0 {
		return nil
	}
	if r.metadata, err = structpb.NewStruct(r.Metadata); err != nil {
		return fmt.Errorf("domain %s: descriptor %s: metadata: %w: use only values that JSON has", r.Domain, r.Rule, err)
	}
	return nil
}

func (r *rule) describe() policy.Limit {
	l := policy.Limit{Name: r.quota.Limit, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: int64(r.RequestsPerUnit), Per: inspect.RateOf(&r.quota).Per}}
	if r.Shadow {
		l.Mode = policy.Shadow
	}
	for _, n := range r.Path {
		if n.IdentifiesClient() {
			l.Key = append(l.Key, expressionOf(n.Key))
		}
	}
	return l
}

func expressionOf(key string) string { return fmt.Sprintf("descriptor['%s']", key) }
