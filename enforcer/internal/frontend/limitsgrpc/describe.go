package limitsgrpc

import (
	"encoding/binary"
	"hash/fnv"
	"sync"
	"sync/atomic"

	"google.golang.org/protobuf/types/known/durationpb"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// noLimits describes a domain without a policy.
var noLimits = &limitsv1.Description{Digest: 1}

// descriptions caches the descriptions of the current snapshot. They are immutable.
type descriptions struct {
	current atomic.Pointer[snapshotDescriptions]
}

type snapshotDescriptions struct {
	snapshot *policy.Snapshot
	byDomain sync.Map // from *policy.Domain to *limitsv1.Description
}

// of returns the description of a domain. The snapshot may be nil.
func (d *descriptions) of(s *policy.Snapshot, name string) *limitsv1.Description {
	if s == nil {
		return noLimits
	}
	domain := s.Domain(name)
	if domain == nil || domain.Attached() { // a client cannot use the domain of a route, and the cache would grow
		return noLimits
	}
	cache := d.current.Load()
	if cache == nil || cache.snapshot != s {
		cache = &snapshotDescriptions{snapshot: s}
		d.current.Store(cache)
	}
	found, ok := cache.byDomain.Load(domain)
	if !ok {
		found, _ = cache.byDomain.LoadOrStore(domain, describe(s, domain))
	}
	return found.(*limitsv1.Description)
}

func describe(s *policy.Snapshot, domain *policy.Domain) *limitsv1.Description {
	out := &limitsv1.Description{Digest: digestOf(s, domain), Reads: readsOf(domain.Lookups()), EnforcedReads: readsOf(domain.EnforcedLookups())}
	uses := map[string]int{}
	for _, l := range domain.Limits {
		uses[quotafields.Name(l.Quota)]++
	}
	for _, l := range domain.Limits {
		// Policies of two namespaces may have the same name. A caller could not tell their limits apart.
		if name := quotafields.Name(l.Quota); uses[name] == 1 && !l.OnlyCounts() && !l.Quota.InFlight {
			out.Limits = append(out.Limits, describeLimit(name, l))
		}
	}
	return out
}

// digestOf returns a number that all enforcers with the same policies for a domain agree on.
func digestOf(s *policy.Snapshot, domain *policy.Domain) uint64 {
	h := fnv.New64a()
	for i := range s.Document.Policies {
		if s.Document.Policies[i].Domain == domain.Name {
			_, _ = h.Write(binary.BigEndian.AppendUint64(nil, s.PolicyDigests[i]))
		}
	}
	return h.Sum64() | 2 // neither 0 nor that of noLimits
}

func describeLimit(name string, l *policy.CompiledLimit) *limitsv1.DescribedLimit {
	out := &limitsv1.DescribedLimit{
		Limit: name, Rate: rateOf(l.Quota), Reads: readsOf(l.Lookups()), Key: readsOf(l.KeyLookups()),
		RequiredEntries: l.Reads.Entries, RequiresHttp: l.Reads.HTTP,
		ComputesCost: l.Cost != nil || l.ResponseCost != nil, ReadsResponse: l.ResponseCost != nil,
	}
	if len(l.When) > 0 {
		var all []expression.Lookup
		for _, when := range l.When {
			all = append(all, when.Lookups()...)
		}
		out.When = readsOf(expression.NewLookups(all))
	}
	return out
}

// namesOf returns the names that expressions read at a place, or nil.
func namesOf(l expression.Lookups, p expression.Place) *limitsv1.Names {
	if !l.Uses(p) {
		return nil
	}
	names, all := l.Names(p)
	return &limitsv1.Names{Names: names, All: all}
}

func readsOf(l expression.Lookups) *limitsv1.Reads {
	l = l.WithMethodOverrides()
	return &limitsv1.Reads{
		Method: l.Uses(expression.Method), Path: l.Uses(expression.Path) || l.Uses(expression.RawPath), Host: l.Uses(expression.Host),
		SourceAddress: l.Uses(expression.SourceAddress),
		Headers:       namesOf(l, expression.Header), Query: namesOf(l, expression.Query), Entries: namesOf(l, expression.DescriptorEntry),
	}
}

// lookUp finds the description of the request's domain, if the caller asks for it.
func (c *check) lookUp(s *Service) {
	c.description = nil
	if c.in.KnownDescription != nil {
		c.description = s.descriptions.of(s.frontend.Engine.Snapshot(), c.in.GetDomain())
	}
}

// isOutdated reports whether the caller has a description other than the current one.
func (c *check) isOutdated() bool {
	return c.description != nil && c.description.GetDigest() != c.in.GetKnownDescription()
}

// lacksHeaders reports whether the caller may have left out a header that a limit reads.
func (c *check) lacksHeaders() bool { return c.in.GetOmitsHeaders() && c.isOutdated() }

// withDescription answers Request.known_description in d, and returns d.
func (c *check) withDescription(d *limitsv1.Decision) *limitsv1.Decision {
	if c.isOutdated() {
		d.Description = c.description
	} else {
		d.DescriptionIsCurrent = c.description != nil
	}
	return d
}

// sentDescriptions has the digests of the descriptions that one call has sent.
type sentDescriptions map[uint64]bool

// shorten reduces each description that the call has sent before to its digest. After a change of a policy, all requests
// of a batch are outdated.
func (s sentDescriptions) shorten(decisions []*limitsv1.Decision) {
	for _, d := range decisions {
		if digest := d.GetDescription().GetDigest(); s[digest] {
			d.Description = &limitsv1.Description{Digest: digest}
		} else if digest != 0 {
			s[digest] = true
		}
	}
}

// applied returns the client's rate for each enforced limit on tokens that applies.
func (c *check) applied() []*limitsv1.AppliedLimit {
	var all []*limitsv1.AppliedLimit
	for _, v := range c.ans.Applied {
		q := v.Quota
		if q.Shadow || q.InFlight {
			continue
		}
		l := &limitsv1.AppliedLimit{Limit: c.names.Of(q, quotafields.Name), Unlimited: q.Per == 0 && q.Requests > 0}
		if q.Per > 0 {
			l.Rate = rateOf(q)
		}
		if q.Credits { // a client that falls back knows only the quota, and must not refill these tokens
			l.Limit = q.Policy + "/" + q.Limit
			l.Rate.Per = durationpb.New(q.Per.Duration())
		}
		all = append(all, l)
	}
	return all
}
