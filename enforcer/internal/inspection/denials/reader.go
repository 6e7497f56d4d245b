package denials

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// seedLife is how long a reader keeps the hash seed, for which the engine takes a lock.
const seedLife = limit.Second

// reader finds the clients of one denied request. It evaluates their keys again, so that decisions need not keep them
// while the log is off. Readers are reused.
type reader struct {
	engine engine.Inspector
	now    limit.Instant
	req    *request.Request
	ans    *request.Answer

	snapshot *policy.Snapshot
	limits   map[denial.Name]*known // of the snapshot
	last     *known                 // one of them, or nil
	seed     match.Seed
	seedAt   limit.Instant

	in      expression.Input
	budget  expression.Budget
	steps   int64
	key     []string
	matcher match.Matcher
	charges []match.Charge // empty until they are needed
	counted map[counter]bool
}

// known is a limit of a policy.
type known struct {
	*policy.CompiledLimit
	ban      *record.Rule // nil without one
	waits    bool
	computed bool // see denial.IsComputed
}

// client is who a limit has denied.
type client struct {
	name    denial.Name
	key     []string // valid until the next call of clientOf
	limit   *known   // nil for the limit of a descriptor
	unknown bool     // the limit has changed since the decision
}

type counter struct {
	name   denial.Name
	client uint64
}

func (r *reader) begin(e engine.Inspector, now limit.Instant, req *request.Request, ans *request.Answer) {
	r.engine = e
	r.now = now
	r.req = req
	r.ans = ans
	var s *policy.Snapshot
	if e != (engine.Inspector{}) {
		s = e.Snapshot()
	}
	if s != r.snapshot || r.limits == nil {
		r.snapshot = s
		r.limits = map[denial.Name]*known{}
		r.last = nil
		r.counted = map[counter]bool{}
	}
	r.budget = expression.Budget{}
	r.steps = 0
	r.charges = r.charges[:0]
	r.in.Budget = &r.budget
	r.in.HTTP = req.HTTP
	clear(r.counted)
}

func (r *reader) end() {
	r.req = nil
	r.ans = nil
	r.in.HTTP = nil
	r.in.Descriptor = nil
}

// repeats reports whether another descriptor of the request had the same counter.
func (r *reader) repeats(name denial.Name, client uint64) bool {
	if len(r.req.Descriptors) < 2 {
		return false
	}
	c := counter{name, client}
	repeated := r.counted[c]
	r.counted[c] = true
	return repeated
}

func nameOf(q *request.Quota) denial.Name {
	return denial.Name{Namespace: q.Namespace, Policy: q.Policy, Limit: q.Limit}
}

// clientOf returns the client of the verdict at a position in Answer.Applied, or with -1 the first client of the limit.
func (r *reader) clientOf(q *request.Quota, at int) client {
	c := client{name: nameOf(q)}
	c.limit = r.limitOf(c.name)
	if c.limit == nil {
		return r.ofDescriptor(q, at)
	}
	if at >= 0 && r.ans.Applied[at].Doubt.HasKey() {
		c.key = r.ans.Applied[at].Doubt.Key
		return c
	}
	r.in.Descriptor = nil
	if c.limit.Reads.Descriptor {
		r.in.Descriptor = r.descriptorOf(c, at)
		if r.in.Descriptor == nil {
			return client{name: c.name, unknown: true}
		}
	}
	r.in.Reuse()
	r.key = r.key[:0]
	r.steps += c.limit.Work.Steps(&r.in)
	for _, key := range c.limit.Key {
		part := "" // as in a decision, if the expression fails or the call cannot afford it
		if r.steps < expression.MaxCallCost/2 && (r.in.HTTP != nil || !c.limit.Reads.HTTP) {
			part, _ = key.Eval(&r.in)
		}
		r.key = append(r.key, part)
	}
	c.key = r.key
	return c
}

// limitOf returns a limit of the request's domain, or nil.
func (r *reader) limitOf(name denial.Name) *known {
	if r.last == nil || nameOf(r.last.Quota) != name {
		r.last = r.limits[name]
	}
	if r.last != nil {
		return r.last
	}
	domain := r.domain()
	if domain == nil || name.Policy == "" {
		return nil
	}
	at := slices.IndexFunc(domain.Limits, func(l *policy.CompiledLimit) bool { return nameOf(l.Quota) == name })
	if at < 0 {
		return nil
	}
	l := domain.Limits[at]
	m := &r.snapshot.Meters[l.Meter]
	k := &known{CompiledLimit: l, waits: m.Waits}
	k.computed = slices.ContainsFunc(l.Key, func(key *expression.String) bool { return denial.IsComputed(key.Source()) })
	k.ban = m.BanRule()
	r.limits[name] = k
	return k
}

// domain returns the request's domain. It is nil with the rules of envoyproxy/ratelimit, or if its policies are gone by now.
func (r *reader) domain() *policy.Domain {
	if r.snapshot == nil {
		return nil
	}
	return r.snapshot.Domain(r.req.Domain)
}

// descriptorOf returns the descriptor to which a limit has applied, or nil. The verdicts of a limit have the order of its charges.
func (r *reader) descriptorOf(c client, at int) *request.Descriptor {
	if len(r.req.Descriptors) == 1 {
		return &r.req.Descriptors[0]
	}
	if domain := r.domain(); domain != nil && len(r.charges) == 0 {
		r.matcher.Now = r.now
		r.charges, _ = r.matcher.Match(domain, match.Seed{}, r.req, r.charges)
	}
	ofLimit := func(m match.Charge) bool { return m.Limit == c.limit.ID && m.Descriptor != match.AllDescriptors }
	if at < 0 {
		at = slices.IndexFunc(r.charges, ofLimit)
	} else if len(r.charges) != len(r.ans.Applied) {
		return nil
	}
	if at < 0 || !ofLimit(r.charges[at]) {
		return nil
	}
	return &r.req.Descriptors[r.charges[at].Descriptor]
}

// ofDescriptor is clientOf for a limit that a descriptor has brought, and for a rule of envoyproxy/ratelimit. The key has
// the values of all entries.
func (r *reader) ofDescriptor(q *request.Quota, at int) client {
	c := client{name: nameOf(q), unknown: true}
	earlier := 0
	for i := range r.ans.Applied[:max(at, 0)] {
		if r.ans.Applied[i].Quota == q {
			earlier++
		}
	}
	for i := range r.req.Descriptors {
		d := &r.req.Descriptors[i]
		isOwn := d.Own != nil && &d.Own.Quota == q
		if !isOwn && (r.snapshot != nil || r.ans.Descriptors[i].Quota != q) {
			continue
		}
		earlier--
		if earlier >= 0 {
			continue
		}
		r.key = r.key[:0]
		for _, e := range d.Entries {
			r.key = append(r.key, e.Value)
		}
		c.key = r.key
		c.unknown = false
		if isOwn {
			c.name = r.nameOfOwn(q)
		}
		break
	}
	return c
}

// nameOfOwn names the limit of a descriptor after the first policy of its domain, so that it belongs to a namespace.
func (r *reader) nameOfOwn(q *request.Quota) denial.Name {
	name := nameOf(q)
	if domain := r.domain(); domain != nil && len(domain.Limits) > 0 {
		name.Namespace = domain.Limits[0].Quota.Namespace
		name.Policy = domain.Limits[0].Quota.Policy
	}
	return name
}

func (r *reader) isBanned(c client) bool {
	if c.limit == nil || c.limit.ban == nil {
		return false
	}
	if r.seedAt == 0 || r.now.Sub(r.seedAt) > seedLife {
		r.seed = r.engine.Seed().Value
		r.seedAt = r.now
	}
	return r.engine.Records().Banned(r.now, match.Hash(r.seed, c.limit.ID, c.key), c.limit.ban) > 0
}
