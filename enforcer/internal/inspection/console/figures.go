package console

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	maxLimits  = 500 // limits in Figures: those that a search names, and those with the most traffic
	maxClients = 10  // also in each queue
	maxQueues  = 50  // the first by name
)

// Figures are the figures of a pool, by one of its enforcers. They are the answer of GET
// /v1/figures.
type Figures struct {
	Node string `json:"node"` // the enforcer that answers

	// Measured reports whether rates are known. They are from the second question on.
	Measured bool `json:"measured"`

	Policies   int        `json:"policies"`
	Enforcers  []Enforcer `json:"enforcers"` // the answering one first
	Limits     []Limit    `json:"limits"`    // ordered by policy
	MoreLimits int        `json:"moreLimits,omitempty"`
	Clients    []Client   `json:"clients"` // busiest first
	Warnings   []string   `json:"warnings"`
	History    History    `json:"history"`

	// Queues has the queues whose slots are in use, or in which requests wait.
	Queues []inspect.Queue `json:"queues,omitempty"`

	// Denied is nil if the answering enforcer has no policies.
	Denied *inspect.Listing `json:"denied,omitempty"`

	// Found is nil without a search.
	Found *Found `json:"found,omitempty"`

	// Planned is the number of enforcers that the pool should have. Enforcers lacks those whose names no other one knows.
	Planned int `json:"planned"`

	Started time.Time `json:"started"`       // of the oldest enforcer that answers
	Lost    Loss      `json:"lost,omitzero"` // the latest one

	// DenialsPartial means that the counts of the denied clients lack the part of an enforcer.
	DenialsPartial bool `json:"denialsPartial,omitempty"`
}

// Enforcer is one enforcer of the pool.
type Enforcer struct {
	Node string `json:"node"`
	Zone string `json:"zone,omitempty"`

	// Answers reports whether the figures include this enforcer. The other fields need that.
	Answers bool   `json:"answers"`
	Version string `json:"version,omitempty"`
	Ready   bool   `json:"ready"`
	Current bool   `json:"current"`           // it runs the same policies as the answering one
	Refused string `json:"refused,omitempty"` // why the newest policies are not in force

	// Connected lists the enforcers whose messages arrive here, and Apart the others.
	Connected []string `json:"connected"`
	Apart     []string `json:"apart"`
}

// Limit is a limit and its usage in the pool.
type Limit struct {
	Usage
	Domain string `json:"domain"`
	Rate   string `json:"rate"`
	Shadow bool   `json:"shadow,omitempty"`

	// Unit is what the limit counts: "requests", "tokens", or "millionths" of the currency of its prices.
	Unit string `json:"unit"`

	// Targets are those of the policy, as in report.Policy.
	Targets []string `json:"targets,omitempty"`

	// PerClient reports whether each client has its own counter.
	PerClient bool `json:"perClient"`

	// InFlight reports whether the limit is on requests in flight.
	InFlight bool `json:"inFlight,omitempty"`

	// Queued reports whether requests can wait for the limit's slots or shared rate.
	Queued bool `json:"queued,omitempty"`

	// Capacity is the rate of a token bucket whose clients share one counter, in tokens per
	// second, and 0 for other limits.
	Capacity float64 `json:"capacityPerSecond,omitempty"`

	// Plot is nil for a limit that has been in the figures for less than a step.
	Plot *Plot `json:"plot,omitempty"`

	id uint64 // see policy.LimitID
}

// merge adds up the Shares. The first one is that of the answering enforcer. The words of a search may be nil.
func merge(d *policy.Document, shares []Share, words []string) *Figures {
	own := &shares[0]
	f := &Figures{Node: own.Node, Measured: own.Measured, Limits: []Limit{}, Warnings: []string{}}
	if d != nil {
		f.Policies = len(d.Policies)
	}
	usage := map[inspect.Name]*Usage{}
	trialOf := func(name inspect.Name) *Trial {
		if p := own.phases[name]; p.Version != "" {
			return &p.Trial
		}
		return nil
	}
	for i := range shares {
		for _, u := range shares[i].Limits {
			if usage[u.Name] == nil {
				usage[u.Name] = &Usage{Name: u.Name, NeverMatched: true, Trial: trialOf(u.Name)}
			}
			usage[u.Name].add(&u)
		}
		for _, w := range shares[i].Warnings {
			if !slices.Contains(f.Warnings, w) {
				f.Warnings = append(f.Warnings, w)
			}
		}
	}
	shadow := map[inspect.Name]bool{}
	plain := map[inspect.Name]bool{}
	EachLimit(d, func(name inspect.Name, p *policy.Policy, l *policy.Limit) {
		shadow[name] = d.ModeOf(l) == policy.Shadow
		f.Limits = append(f.Limits, limitOf(p, l, shadow[name], cmp.Or(usage[name], &Usage{Name: name, Trial: trialOf(name)})))
		plain[name] = l.KeyVisibility == policy.KeyPlain
	})
	f.Limits, f.MoreLimits = busiest(f.Limits, words)
	f.Clients = mergeClients(shares, shadow, plain)
	f.Queues = mergeQueues(shares, plain)
	f.Denied = mergeDenied(shares, shadow, plain)
	f.Enforcers = enforcers(shares)
	markGaps(f, shares)
	return f
}

// add adds the usage on another enforcer.
func (u *Usage) add(o *Usage) {
	u.Admitted += o.Admitted
	u.HasCosts = u.HasCosts || o.HasCosts
	u.NeverMatched = u.NeverMatched && o.NeverMatched
	u.Fullest = u.Fullest.fuller(o.Fullest)
	if isStillTried := u.Trial == nil && o.Trial != nil; !isStillTried {
		u.Limited += o.Limited
	}
	if u.Trial != nil {
		u.addTrial(o)
	} else {
		u.addTotals(o)
	}
}

func (u *Usage) addTotals(o *Usage) {
	u.AdmittedTotal += min(o.AdmittedTotal, math.MaxInt64-u.AdmittedTotal)
	u.LimitedTotal += min(o.LimitedTotal, math.MaxInt64-u.LimitedTotal)
}

// unitOf returns Limit.Unit.
func unitOf(l *policy.Limit, usage *Usage) string {
	switch {
	case strings.TrimSpace(l.Cost) == "usage.price":
		return "millionths"
	case l.Cost != "" || usage.HasCosts && l.InFlight == nil:
		return "tokens"
	}
	return "requests"
}

// limitOf describes a limit.
func limitOf(p *policy.Policy, l *policy.Limit, shadow bool, usage *Usage) Limit {
	out := Limit{
		Usage: *usage, Unit: unitOf(l, usage), Domain: p.Domain, Shadow: shadow, PerClient: len(l.Key) > 0 && l.Algorithm != policy.FairShare,
		Rate: fmt.Sprintf("%d per %s", l.Rate.Requests, strings.ToLower(l.Rate.Per)), Targets: p.TargetNames(), id: policy.LimitID(p, l),
	}
	if l.CountsCredits() {
		out.Rate = "prepaid credits"
	}
	if l.Ban != "" {
		out.Rate += ", then a ban of " + l.Ban
	}
	if f := l.InFlight; f != nil {
		out.Rate = fmt.Sprintf("%d in flight", f.Requests)
		out.InFlight = true
		out.Queued = l.Wait != nil && !out.Shadow
	}
	if l.Wait != nil {
		out.Rate += ", waits up to " + l.Wait.UpTo
	}
	if per, calendar, err := policy.ParsePer(l.Rate.Per); !out.PerClient && (l.Algorithm == policy.TokenBucket || l.Algorithm == policy.FairShare) && err == nil {
		if calendar != 0 {
			per = calendar.Nominal()
		}
		out.Capacity = float64(l.Rate.Requests) / per.Duration().Seconds()
	}
	return out
}

// busiest returns the limits with the most traffic in their order, and the number of the others. Limits with the words of a
// search go first.
func busiest(all []Limit, words []string) (kept []Limit, more int) {
	if len(all) <= maxLimits {
		return all, 0
	}
	order := make([]int, len(all))
	misses := make([]int, len(all))
	for i := range order {
		order[i] = i
		if len(words) > 0 && !all[i].matches(words) {
			misses[i] = 1
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(misses[a], misses[b]), cmp.Compare(all[b].Admitted+all[b].Limited, all[a].Admitted+all[a].Limited))
	})
	order = order[:maxLimits]
	slices.Sort(order)
	for _, i := range order {
		kept = append(kept, all[i])
	}
	return kept, len(all) - maxLimits
}

// mergeClients returns the busiest clients. It adds up the requests at several enforcers. If several
// limits have a client with the same key, it appears once, with the limit that gets most of its
// requests. Trials have a list of their own, which comes second. A client with a name never stands
// for one of a limit without names, unless both show the same text, as for a private address.
func mergeClients(shares []Share, shadow, plain map[inspect.Name]bool) []Client {
	byLimit := map[string]*Client{}
	for i := range shares {
		for _, c := range shares[i].Clients {
			if len(c.Key) == 0 {
				continue // all clients share this counter
			}
			if !plain[c.Name] {
				c.PlainKey = nil // the other enforcer has other policies, or its answer is older than these
			}
			c.Shadow = shadow[c.Name]
			id := c.ID()
			if known := byLimit[id]; known != nil {
				c.PerSecond += known.PerSecond
				c.Use = c.Use.fuller(known.Use)
				if c.Hashes == nil || known.Hashes != nil && known.PerSecond > c.PerSecond/2 {
					c.Hashes = known.Hashes // if short hashes collide, name the busier client
				}
				if c.PlainKey == nil {
					c.PlainKey = known.PlainKey
				}
			}
			byLimit[id] = &c
		}
	}
	byKey := map[string]*Client{}
	for _, id := range slices.Sorted(maps.Keys(byLimit)) {
		c := byLimit[id]
		revealed := c.PlainKey != nil && !slices.Equal(c.PlainKey, c.Key)
		key := fmt.Sprint(revealed, c.Shadow, strings.Join(c.Key, "\x00"))
		if known := byKey[key]; known == nil || matters(c, known) {
			byKey[key] = c
		}
	}
	all := make([]Client, 0, len(byKey))
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		all = append(all, *byKey[key])
	}
	slices.SortStableFunc(all, func(a, b Client) int { return cmp.Compare(b.PerSecond, a.PerSecond) })
	listed := map[bool][]Client{false: {}}
	for _, c := range all {
		if len(listed[c.Shadow]) < maxClients {
			listed[c.Shadow] = append(listed[c.Shadow], c)
		}
	}
	return append(listed[false], listed[true]...)
}

// mergeQueues returns the queues with clients that have slots or wait for them.
func mergeQueues(shares []Share, plain map[inspect.Name]bool) (out []inspect.Queue) {
	var all []inspect.Queue
	for i := range shares {
		all = append(all, shares[i].Queues...)
	}
	for _, q := range inspect.JoinQueues(all, nil) {
		q.Clients = slices.DeleteFunc(q.Clients[:min(len(q.Clients), maxClients)], func(c inspect.Share) bool { return c.Slots+c.Waiting == 0 })
		if !plain[q.Name] { // as in mergeClients
			for i := range q.Clients {
				q.Clients[i].PlainKey = nil
			}
		}
		if len(q.Clients) > 0 && len(out) < maxQueues {
			out = append(out, q)
		}
	}
	return out
}

// matters reports whether c says more about a client than o, which is the same client of another
// limit.
func matters(c, o *Client) bool {
	if c.PerSecond != o.PerSecond {
		return c.PerSecond > o.PerSecond
	}
	return o.Use.fuller(c.Use) != o.Use
}

// enforcers lists all enforcers that any of them knows, with how they see each other.
func enforcers(shares []Share) []Enforcer {
	zones := map[string]string{}
	for i := range shares {
		for _, p := range shares[i].Peers {
			zones[p.Node] = cmp.Or(p.Zone, zones[p.Node])
		}
	}
	out := make([]Enforcer, 0, len(zones)+1)
	for i := range shares {
		s := &shares[i]
		e := Enforcer{
			Node: s.Node, Zone: zones[s.Node], Answers: true, Version: s.Version, Ready: s.Ready, Refused: s.Refused,
			Current: s.Document == shares[0].Document, Connected: []string{}, Apart: []string{},
		}
		for _, p := range s.Peers {
			if p.Connected {
				e.Connected = append(e.Connected, p.Node)
			} else {
				e.Apart = append(e.Apart, p.Node)
			}
		}
		out = append(out, e)
	}
	for node, zone := range zones {
		if !slices.ContainsFunc(out, func(e Enforcer) bool { return e.Node == node }) {
			out = append(out, Enforcer{Node: node, Zone: zone, Connected: []string{}, Apart: []string{}})
		}
	}
	slices.SortStableFunc(out[1:], func(a, b Enforcer) int { return cmp.Compare(a.Node, b.Node) })
	return out
}
