package console

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// maxUsages is the number of limits in a Share. Those with the most traffic come first.
	maxUsages = 2000

	// A rate is measured over minMeasured at least. After maxMeasured without a question, the
	// measurement begins again.
	minMeasured = time.Second
	maxMeasured = 30 * time.Second
)

// Share is what one enforcer contributes to the figures of its pool.
type Share struct {
	Node     string   `json:"node"`
	Version  string   `json:"version"`
	Ready    bool     `json:"ready"`
	Document string   `json:"document"`           // digest of the policies in force; empty: none yet
	Refused  string   `json:"refused,omitempty"`  // why the newest policies are not in force
	Warnings []string `json:"warnings,omitempty"` // problems of proxies and limits, and with the API server
	Peers    []Peer   `json:"peers"`              // the other enforcers, as this one sees them

	Planned int       `json:"planned,omitempty"` // see Options
	Started time.Time `json:"started,omitzero"`
	Lost    Loss      `json:"lost,omitzero"` // the latest among its peers

	// Measured reports whether the rates are known. It takes two questions.
	Measured bool     `json:"measured"`
	Limits   []Usage  `json:"limits"`
	Clients  []Client `json:"clients"`

	Queues []inspect.Queue `json:"queues,omitempty"`
	Recent *inspect.Recent `json:"recent,omitempty"` // nil without policies

	phases map[inspect.Name]phase // only in this enforcer's own
}

// Peer is an enforcer, as another one sees it.
type Peer struct {
	Node string `json:"node"`
	Zone string `json:"zone,omitempty"`

	// Connected reports whether a message has arrived in the last seconds.
	Connected bool `json:"connected"`

	// Process differs for each start of the enforcer. It is 0 while that is unknown.
	Process uint64 `json:"-"`
}

// Usage is how much clients used a limit.
type Usage struct {
	inspect.Name
	Admitted float64 `json:"admittedPerSecond"` // tokens
	Limited  float64 `json:"limitedPerSecond"`  // denied, or in mode Shadow: would have been denied

	AdmittedTotal int64 `json:"admitted"` // tokens since the enforcer started, or since Trial.Since
	LimitedTotal  int64 `json:"limited"`

	// Trial is nil unless the limit is in mode Shadow.
	Trial *Trial `json:"trial,omitempty"`

	// Calls are those since Trial.Since. Add them up over the limits of the trial.
	Calls report.Calls `json:"calls,omitzero"`

	// HasCosts means that the limit has counted more tokens than its policy has had requests.
	HasCosts bool `json:"hasCosts,omitempty"`

	// NeverMatched means that its domain has had requests, and that it has applied to none.
	NeverMatched bool `json:"neverMatched,omitempty"`

	// Fullest is the usage of the client with the least quota left, among the busiest ones.
	Fullest Use `json:"fullest,omitzero"`
}

// Use is a part of a quota. Its zero value means that nothing is known.
type Use struct {
	Used    float64 `json:"used"`
	Allowed float64 `json:"allowed"`
}

// fuller returns the one of two that is nearer to its limit.
func (u Use) fuller(o Use) Use {
	if u.Allowed == 0 || o.Allowed > 0 && o.Used*u.Allowed > u.Used*o.Allowed {
		return o
	}
	return u
}

// Client is a client of a limit.
type Client struct {
	inspect.Client         // the key is hashed or shortened
	PerSecond      float64 `json:"requestsPerSecond"` // admitted or not, from a sample
	Use            Use     `json:"use"`

	// PlainKey is the key as text, if the limit has keyVisibility: Plain.
	PlainKey []string `json:"plainKey,omitempty"`

	// Shadow means that the limit is in that mode. Only Figures have it.
	Shadow bool `json:"shadow,omitempty"`

	// Hashes is as in inspect.RecentClient. It is nil for a very long key.
	Hashes []string `json:"hashes,omitempty"`
}

// share returns this enforcer's Share.
func (c *Console) share() Share {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.ownAt) < shareReuse {
		return c.own
	}
	state := c.opts.State()
	clients := c.opts.Clients()
	s := Share{
		Node: state.Node, Version: state.Version, Ready: state.Ready, Refused: state.Refused, Warnings: state.Warnings,
		Peers: c.opts.Peers(), Clients: clients, Queues: c.opts.Queues(),
		Planned: c.opts.Planned(), Started: state.Started.UTC(), phases: c.trials.phases(),
	}
	s.Lost = c.losses.note(s.Peers)
	if c.opts.Recent != nil {
		s.Recent = c.opts.Recent()
	}
	if state.APIServer != "" {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s cannot watch the API server, so changes of policies and peers wait: %s", s.Node, state.APIServer))
	}
	if state.Document != nil {
		s.Document = state.Document.Digest
	}
	s.Limits, s.Measured = c.meter.measure(&state, s.phases)
	fullest := map[inspect.Name]Use{}
	for i := range clients {
		fullest[clients[i].Name] = fullest[clients[i].Name].fuller(clients[i].Use)
	}
	each(&state, func(name inspect.Name, u report.Usage) {
		if u.Shares != nil && slices.ContainsFunc(s.Queues, func(q inspect.Queue) bool { return q.Name == name }) {
			fullest[name] = Use{Used: u.Shares.Used, Allowed: u.Shares.Capacity}
		}
	})
	shared := sharedWindows(c.opts.Document())
	for i := range s.Limits {
		l := &s.Limits[i]
		l.Fullest = fullest[l.Name]
		if shared[l.Name] {
			l.Fullest = c.opts.Used(l.Name)
		}
	}
	c.own = s
	c.ownAt = time.Now()
	return s
}

// sharedWindows returns the limits with windows whose clients share one counter. Its state says
// more than a rate: a quota for a day may be used up in an hour.
func sharedWindows(d *policy.Document) map[inspect.Name]bool {
	out := map[inspect.Name]bool{}
	EachLimit(d, func(name inspect.Name, _ *policy.Policy, l *policy.Limit) {
		if len(l.Key) == 0 && l.Algorithm != policy.TokenBucket {
			out[name] = true
		}
	})
	return out
}

// meter measures rates between two states of an enforcer.
type meter struct{ before, last *report.State }

// measure returns the limits with traffic, and whether their rates are known. It leaves out the tokens from before a limit's phase.
func (m *meter) measure(now *report.State, phases map[inspect.Name]phase) (usages []Usage, measured bool) {
	if m.last == nil || now.Now.Sub(m.last.Now) >= minMeasured {
		m.before = m.last
		m.last = now
	}
	if m.before != nil && now.Now.Sub(m.before.Now) > maxMeasured {
		m.before = nil
	}
	counted := map[inspect.Name]report.Usage{}
	elapsed := 0.0
	if m.before != nil {
		base := now.Base(m.before)
		each(base, func(name inspect.Name, u report.Usage) { counted[name] = u })
		elapsed = now.Now.Sub(base.Now).Seconds()
	}
	calls := callsOfPolicies(now)
	each(now, func(name inspect.Name, u report.Usage) {
		if u.Admitted == 0 && u.Limited == 0 && !u.HasTraffic && u.Shares == nil { // the owner of a capacity may get no requests itself
			return
		}
		p := phases[name]
		out := Usage{Name: name, AdmittedTotal: u.Admitted, LimitedTotal: max(0, u.Limited-p.base.WouldDeny), NeverMatched: u.HasTraffic && !u.HasMatched()}
		out.HasCosts = u.Admitted > calls[policyOf(name)] || u.Limited > calls[policyOf(name)]
		inPhase := u.Since(report.Usage{Admitted: p.base.Admitted, Limited: p.base.Limited, Calls: &p.base.Calls})
		if p.Version != "" {
			out.Trial = &p.Trial
			out.AdmittedTotal = inPhase.Admitted
			out.LimitedTotal = inPhase.Limited
			out.Calls = *cmp.Or(inPhase.Calls, &report.Calls{})
		}
		if elapsed > 0 {
			went := u.Since(counted[name])
			out.Admitted = float64(min(went.Admitted, inPhase.Admitted)) / elapsed
			out.Limited = float64(min(went.Limited, inPhase.Limited)) / elapsed
		}
		usages = append(usages, out)
	})
	slices.SortStableFunc(usages, func(a, b Usage) int { return cmp.Compare(b.Admitted+b.Limited, a.Admitted+a.Limited) })
	return usages[:min(len(usages), maxUsages)], elapsed > 0
}

func policyOf(name inspect.Name) inspect.Name {
	return inspect.Name{Namespace: name.Namespace, Policy: name.Policy}
}

// callsOfPolicies returns how many requests each policy has counted.
func callsOfPolicies(s *report.State) map[inspect.Name]int64 {
	calls := map[inspect.Name]int64{}
	each(s, func(name inspect.Name, u report.Usage) {
		if u.Calls != nil {
			calls[policyOf(name)] += u.Calls.Admitted + u.Calls.Limited
		}
	})
	return calls
}

// each calls f for every limit of a state.
func each(s *report.State, f func(inspect.Name, report.Usage)) {
	for i := range s.Policies {
		p := &s.Policies[i]
		for _, u := range p.Limits {
			f(inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: u.Name}, u)
		}
	}
}

// EachLimit calls f for every limit of a document, which may be nil.
func EachLimit(d *policy.Document, f func(inspect.Name, *policy.Policy, *policy.Limit)) {
	if d == nil {
		return
	}
	for i := range d.Policies {
		p := &d.Policies[i]
		limits := p.CountedLimits()
		for j := range limits {
			f(inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: limits[j].Name}, p, &limits[j])
		}
	}
}

// PlainLimits returns the limits with keyVisibility: Plain. The document may be nil.
func PlainLimits(d *policy.Document) map[inspect.Name]bool {
	out := map[inspect.Name]bool{}
	EachLimit(d, func(name inspect.Name, _ *policy.Policy, l *policy.Limit) {
		if l.KeyVisibility == policy.KeyPlain {
			out[name] = true
		}
	})
	return out
}
