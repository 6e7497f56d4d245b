package observe

import (
	"fmt"
	"hash/maphash"
	"maps"
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/jsonbody"
)

// This file finds keys that do not tell clients apart, in a sample of the requests.

const (
	// maxSamples is the number of samples at which the earlier ones lose half of their weight. Larger: a warning ends later.
	// Smaller: it needs a clearer majority.
	maxSamples = 128

	// manySamples is the number of samples that a conclusion from the absence of something needs.
	manySamples = 48

	// A proxy has at most fewAddresses. If each of up to someAddresses has agentsPerAddress user agents, they are proxies too.
	fewAddresses, someAddresses, agentsPerAddress = 2, 8, 6
)

// majority says whether something holds for most requests. It needs three standard deviations above one half to say yes, so
// chance hardly ever starts a warning, and it says no again below one half.
type majority struct {
	hits, samples float64
	holds         bool
}

// add counts a sample, and reports whether the majority begins with it.
func (m *majority) add(hit bool) (begins bool) {
	if m.samples >= maxSamples {
		m.hits = m.hits / 2
		m.samples = m.samples / 2
	}
	m.samples++
	if hit {
		m.hits++
	}
	excess := m.hits - m.samples/2
	before := m.holds
	m.holds = excess > 0 && (before || excess > 1.5*math.Sqrt(m.samples))
	return m.holds && !before
}

// evidence is what the samples say about the key of one limit.
type evidence struct {
	key     []string // the expressions
	until   limit.Instant
	samples int

	empty, proxied majority
	emptyFor       [policy.MaxKey]int // samples since each part last had a value

	addresses, agents uint64 // one bit for each recent one, by its hash
}

// mismatches has the evidence for each limit with recent requests. It is safe for concurrent use. The zero value is ready.
type mismatches struct {
	mu      sync.Mutex
	limits  map[policy.Name]*evidence // guarded by mu
	failing map[policy.Name]failure   // guarded by mu
	pruneAt limit.Instant             // guarded by mu
	seed    maphash.Seed

	bodies unsentBodies // why keys from the body may be empty although their names are right
}

// overridden reports whether a limit does not count a request by its own rate.
func overridden(f *match.Finding) bool {
	return f.Charge.Meter != f.Limit.Meter || f.Charge.Deny || f.Charge.Unlimited
}

// add notes the keys of a request. It returns the warnings that begin with it.
func (m *mismatches) add(now limit.Instant, domain *policy.Domain, req *request.Request) (begun []report.Unsupplied) {
	findings := match.AppliedAt(now, domain, req)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pruneLocked(now)
	for i := range findings {
		f := &findings[i]
		if !lacksValue(f.Limit.Reads, req.HTTP) {
			begun = append(begun, m.noteFailureLocked(now, f)...)
		}
		// An override for a client is deliberate. Unsupplied has the values that the front end lacks.
		if len(f.Key) == 0 || overridden(f) || lacksValue(f.Limit.Reads, req.HTTP) {
			continue
		}
		name := nameOf(f.Limit.Quota)
		e := m.limits[name]
		if e == nil || !e.isAbout(f.Limit) || e.until <= now {
			e = &evidence{}
			for _, part := range f.Key {
				e.key = append(e.key, part.Source)
			}
			m.limits[name] = e
		}
		e.until = now.Add(suppliedFor)
		if e.add(f, req, m.seed) {
			begun = append(begun, e.warnings(name)...)
		}
	}
	return begun
}

// lacksValue reports whether a limit that applies reads a value that the front end has not supplied.
func lacksValue(reads expression.Reads, h *request.HTTP) bool {
	if h == nil { // only the conditions of an override can read these without a request
		h = &request.HTTP{}
	}
	return reads.JWT && h.JWT == nil || reads.JSON && lacksBody(h) || reads.Route && h.Route == nil || reads.Identity && h.Principal == ""
}

// lacksBody reports whether a request was decided without its body. Its missing fields then say nothing about their names.
func lacksBody(h *request.HTTP) bool {
	fields, isStreamed := h.JSON.(*jsonbody.Reader)
	return h.JSON == nil || isStreamed && fields.AwaitsFirstByte()
}

func (m *mismatches) pruneLocked(now limit.Instant) {
	if m.limits == nil {
		m.limits = map[policy.Name]*evidence{}
		m.failing = map[policy.Name]failure{}
		m.seed = maphash.MakeSeed()
	}
	if now >= m.pruneAt {
		m.pruneAt = now.Add(suppliedFor)
		maps.DeleteFunc(m.limits, func(_ policy.Name, e *evidence) bool { return e.until <= now })
		maps.DeleteFunc(m.failing, func(_ policy.Name, f failure) bool { return f.until <= now })
	}
}

// current returns the warnings about the limits in force.
func (m *mismatches) current(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, e := range m.limits {
		if warnings := e.warnings(name); len(warnings) > 0 && now < e.until && e.isAbout(s.Limit(name)) {
			all = append(all, warnings...)
		}
	}
	return append(all, m.failuresLocked(now, s)...)
}

// isAbout reports whether a limit, which may be nil, still has the key of the evidence.
func (e *evidence) isAbout(l *policy.CompiledLimit) bool {
	return l != nil && slices.EqualFunc(e.key, l.Key, func(source string, part *expression.String) bool { return source == part.Source() })
}

// add counts a sample, and reports whether a warning begins with it.
func (e *evidence) add(f *match.Finding, req *request.Request, seed maphash.Seed) (begins bool) {
	e.samples++
	isEmpty := true
	isProxy := false
	for i, part := range f.Key {
		e.emptyFor[i]++
		if part.Value != "" {
			e.emptyFor[i] = 0
			isEmpty = false
		}
		begins = begins || e.emptyFor[i] == manySamples && !e.empty.holds
		if address, ok := addressIn(f.Limit.Key[i], part.Value); ok {
			isProxy = e.isProxy(address, req, seed)
		}
	}
	emptied, proxied := e.empty.add(isEmpty), e.proxied.add(isProxy)
	return begins || emptied || proxied
}

// addressIn returns the address or the network in a part of a key, if that reads the client's address.
func addressIn(part *expression.String, value string) (netip.Addr, bool) {
	lookups := part.Lookups()
	if !lookups.Uses(expression.SourceAddress) && !lookups.Has(expression.Lookup{From: expression.DescriptorEntry, Name: "remote_address"}) {
		return netip.Addr{}, false
	}
	address, _, _ := strings.Cut(value, "/")
	return canonical.Address(address)
}

// isProxy reports whether a request seems to have the address of a proxy. A proxy may name its client in X-Forwarded-For. Otherwise
// only its private address shows it: a Gateway with hardly any other clients, or many browsers at one address.
func (e *evidence) isProxy(address netip.Addr, req *request.Request, seed maphash.Seed) bool {
	if e.samples%maxSamples == 0 {
		e.addresses = 0
		e.agents = 0
	}
	e.addresses |= 1 << (maphash.Comparable(seed, address) % 64)
	if h := req.HTTP; h != nil {
		first, _, _ := strings.Cut(request.Find(h.Headers, "x-forwarded-for"), ",")
		named, ok := canonical.Address(first)
		if source, _ := canonical.Address(h.Source); ok && named != source {
			return true
		}
		e.agents |= 1 << (maphash.String(seed, request.Find(h.Headers, "user-agent")) % 64)
	}
	addresses := bits.OnesCount64(e.addresses)
	switch {
	case !address.IsPrivate() && !address.IsLoopback() || e.samples < manySamples/2:
		return false
	case addresses <= fewAddresses && (req.Attached() || req.HTTP == nil):
		return true
	}
	return addresses <= someAddresses && bits.OnesCount64(e.agents) >= agentsPerAddress*addresses
}

// warnings describes the evidence. The texts have no numbers, because each change of one would write the policy's status.
func (e *evidence) warnings(name policy.Name) (all []report.Unsupplied) {
	add := func(value, format string, args ...any) {
		all = append(all, report.Unsupplied{
			Namespace: name.Namespace, Policy: name.Policy, Limit: name.Limit, Value: value, Message: "limit " + name.Limit + " " + fmt.Sprintf(format, args...),
		})
	}
	const remedy = "correct the name that it reads, or exempt requests without a value with when"
	switch part := slices.IndexFunc(e.emptyFor[:], func(n int) bool { return n >= manySamples }); {
	case e.empty.holds:
		add(report.EmptyKey, "has an empty key for most requests, so they share one counter: %s", remedy)
	case part >= 0:
		add(report.EmptyKey, "has had no value for key[%d] in any recent request, so that part tells no clients apart: %s", part, remedy)
	}
	if e.proxied.holds {
		add(report.ProxyAddress, "counts by address, but most requests seem to have the address of a proxy, so its clients share a counter: "+
			"set gateways[].trustedHops of the pool for a Gateway, or let your proxy trust the load balancer, as with kubectl sluice config --balancer")
	}
	return all
}
