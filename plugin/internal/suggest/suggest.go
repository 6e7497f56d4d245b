// Package suggest chooses rate limits from an access log. Together, the limits deny no request of a chosen part of the
// clients.
//
// The limits are fixed windows of a second, a minute and an hour. Such a window counts the requests in one period of
// the clock, and so does a client's peak. If no peak is above its limit, no window is ever exceeded, so the client is
// never denied. If one is, the policy cannot admit all requests of that window. So three numbers for each client say
// exactly whom any such policy denies.
//
// The tightest such limits fit one day too well: they deny as many clients as they may, even if all are harmless. So the
// limits get headroom above the peaks of ordinary clients, which are told from scrapers by their agents and paths.
package suggest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/request"
)

// requestsPerCheck is the number of requests between two looks at the context.
const requestsPerCheck = 4096

// Options describe the policy to suggest. Errors call them by the flags of kubectl sluice suggest.
type Options struct {
	// Key and When are the expressions of each limit.
	Key, When []string

	// Untouched is the percentage of the clients that must have no denied request. It is above 0, and at most 100.
	Untouched float64

	// SpareScripts counts all clients for Untouched. By default, those far above every browser count only if it is 100.
	SpareScripts bool

	// Headroom is how many times the peaks of ordinary clients the limits are at least. With 0, they are the tightest
	// that Untouched allows.
	Headroom float64

	// Name and Namespace are those of the policy. It may have a Domain or a Target. Only Name is required.
	Name, Namespace, Domain string
	Target                  *policy.Target

	// Top is the highest length of Result.Busiest and Result.Denied.
	Top int

	// MaxClients bounds the memory. A log with more clients is an error, because the promise needs the peaks of all.
	// The default is replay.DefaultMaxClients.
	MaxClients int

	// HideKeys keeps the text of the log out of the result and of errors, see Result.KeysHidden.
	HideKeys bool
}

// Run reads a log, and returns the policy. It checks the options before it reads.
func Run(ctx context.Context, log *accesslog.Reader, o Options) (*Result, error) {
	if !(o.Untouched > 0 && o.Untouched <= 100) {
		return nil, fmt.Errorf("--untouched %v%%: write a percentage above 0%%, such as 99%%", o.Untouched)
	}
	if o.Headroom != 0 && !(o.Headroom >= 1 && o.Headroom <= maxHeadroom) {
		return nil, fmt.Errorf("--headroom %v: write a factor from 1 to %d, such as 1.5, or 0 for the tightest limits", o.Headroom, maxHeadroom)
	}
	o.MaxClients = cmp.Or(o.MaxClients, replay.DefaultMaxClients)
	snapshot, err := o.compile(ctx)
	if err != nil {
		return nil, err
	}
	summary, err := replay.Load(log, o.HideKeys)
	if err != nil {
		return nil, err
	}
	m := newMeasurement(&o, snapshot, summary)
	if err := m.checkLog(); err != nil {
		return nil, err
	}
	if m.totals, err = m.read(ctx, log, m.measure); err != nil {
		return nil, err
	}
	if err := m.checkClients(); err != nil {
		return nil, err
	}
	return m.result(ctx, log)
}

// measurement has the peaks of all clients of a log.
type measurement struct {
	options  *Options
	snapshot *policy.Snapshot
	policy   *policy.Policy
	limit    *policy.CompiledLimit // the only one
	log      accesslog.Summary

	clients []*client // in the order of their first requests
	byKey   map[limit.Key]*client
	keyless *client // all parts of its key are empty; may be nil

	observer observer
	visitors visitors
	totals
}

// totals are numbers of requests.
type totals struct {
	onTarget  int64 // of the policy's route, or all
	logged429 int64
	failed    int64 // with an expression that failed
}

func newMeasurement(o *Options, snapshot *policy.Snapshot, log accesslog.Summary) *measurement {
	p := &snapshot.Document.Policies[0]
	return &measurement{
		options: o, snapshot: snapshot, policy: p, limit: snapshot.Domain(p.Domain).Limits[0], log: log, byKey: map[limit.Key]*client{},
		visitors: newVisitors(),
	}
}

// read passes each request that counts to a function. The matcher of an enforcer decides which do, and for which client.
func (m *measurement) read(ctx context.Context, log *accesslog.Reader, count func(*client, *accesslog.Entry)) (t totals, err error) {
	var (
		entry   *accesslog.Entry
		charges []match.Charge
	)
	router := replay.Router{Domain: m.policy.Domain}
	if m.targetsRoute() && m.log.Has.Route { // in a log without routes, all requests count
		router.Domain = ""
	}
	matcher := match.Matcher{NoteName: func(_ uint64, key limit.Key, parts []string) { count(m.clientOf(key, parts), entry) }}
	for n := 0; n%requestsPerCheck != 0 || ctx.Err() == nil; n++ {
		if entry, err = log.Next(); errors.Is(err, io.EOF) {
			return t, nil
		} else if err != nil {
			return t, err
		}
		req := router.Request(entry)
		domain := m.snapshot.Domain(req.Domain)
		if domain == nil || len(domain.Limits) == 0 {
			continue
		}
		t.onTarget++
		var failed int
		charges, failed = matcher.Match(domain, match.Seed{}, req, charges[:0])
		if failed > 0 {
			t.failed++
		}
		if len(charges) == 0 && isStatic(entry.HTTP.Path) && len(m.visitors.addresses) < m.options.MaxClients {
			m.visitors.addresses[m.visitors.hash(entry.HTTP.Source)] = true
		}
		if len(charges) > 0 && entry.Status == http.StatusTooManyRequests {
			t.logged429++
		}
		if len(m.clients) > m.options.MaxClients {
			return t, fmt.Errorf("the log has more than %d clients: raise --max-clients, use a shorter log, or choose a --key with fewer values",
				m.options.MaxClients)
		}
	}
	return t, ctx.Err()
}

// measure adds a request to the peaks and habits of its client.
func (m *measurement) measure(c *client, e *accesslog.Entry) {
	c.add(e.Time)
	c.address = m.visitors.hash(e.HTTP.Source)
	m.observer.observe(&c.habits, &e.HTTP)
}

// targetsRoute reports whether the policy applies only to a route, or to a rule of one.
func (m *measurement) targetsRoute() bool {
	return m.options.Target != nil && m.options.Target.Kind != request.Gateway
}

// clientOf returns the client with a key, and adds it if it is new.
func (m *measurement) clientOf(key limit.Key, parts []string) *client {
	c := m.byKey[key]
	if c == nil {
		c = &client{key: replay.ShownKey(parts)}
		m.clients = append(m.clients, c)
		m.byKey[key] = c
		if slices.Max(parts) == "" {
			m.keyless = c
		}
	}
	return c
}

// coveredPeriods returns for how many periods, from the shortest, the log has a whole window. In a part of a window,
// the peaks would be too low. The log may lack a hundredth at each end, as one that is rotated every hour does.
func (m *measurement) coveredPeriods() (n int) {
	first, last := limit.Span(m.log.First), limit.Span(m.log.Last)
	if m.log.WholeSeconds {
		first -= first % limit.Second
		last = last - last%limit.Second + limit.Second
	}
	for _, p := range periods {
		slack := p.length / 100
		if start := (first - slack + p.length - 1) / p.length * p.length; start+p.length-slack > last {
			break
		}
		n++
	}
	return n
}

// result chooses the limits, and reads the log again to count what they deny.
func (m *measurement) result(ctx context.Context, log *accesslog.Reader) (*Result, error) {
	o := m.options
	byPaths := classify(m.clients, m.observer.sawAgent, len(o.When) > 0)
	m.visitors.markImpostors(m.clients)
	sorted := sortedPeaks(m.clients)
	covered := m.coveredPeriods()
	ordinary, heavy := setAsideHeavy(m.clients, o)
	// The heavy clients use up the denials that Untouched allows, so that no further ordinary client is denied in their place.
	allowed := max(0, mayDeny(len(m.clients), o.Untouched)-(len(m.clients)-len(ordinary)))
	b := newBaseline(ordinary, choose(ordinary, sortedPeaks(ordinary), covered, allowed), covered)
	if len(o.When) == 0 && isSmallSite(ordinary) { // a condition may select logins, which need far lower limits
		b.assumeVisitor()
	}
	limits := b.limits(o.Headroom)
	r := &Result{Log: replay.Describe(m.log), Candidates: b.candidates(o.Headroom)}
	r.countClients(m.clients, limits)
	for i, p := range periods {
		d := describe(p, sorted[i])
		d.Base = b.base[i]
		d.Limit = limits[i]
		if i >= covered {
			d.Omitted = "the log is too short"
		} else if d.Limit == 0 {
			d.Omitted = "it would deny nothing more"
		}
		highest := d.Max
		for _, c := range r.Candidates {
			highest = max(highest, c.Limits[i])
		}
		d.Steps = steps(m.clients, i, highest+1) // a plot shows some room beyond the highest limit
		r.Periods = append(r.Periods, d)
	}
	rows := listing{}
	r.Busiest = rows.table(busiest(m.clients, o.Top, func(*client) bool { return true }), limits)
	r.Denied = rows.table(busiest(m.clients, o.Top, func(c *client) bool { return c.exceeds(limits) }), limits)
	if err := m.countDenials(ctx, log, r, rows); err != nil {
		return nil, err
	}
	if o.HideKeys {
		r.hideKeys()
	}
	r.Warnings = slices.Concat(heavy.warnings(r.Clients, o.Untouched), busyBrowsers(m.clients, o), m.warnings(r))
	r.Assumptions = m.assumptions(r, &b, byPaths)
	r.Hint = staticHint(r)
	r.YAML = r.heading() + m.hopsComment() + o.domainComment() + o.manifest(limits)
	var err error
	r.Policy, err = yaml.YAMLToJSON([]byte(r.YAML))
	return r, err
}

// countClients sets the sums over all clients, and over those that some limits deny.
func (r *Result) countClients(clients []*client, limits counts) {
	r.Clients = len(clients)
	r.Kinds = map[Kind]int{}
	for _, c := range clients {
		r.Requests += c.requests
		r.Kinds[c.kind]++
		if c.kind == Browser {
			r.BrowserRequests += c.requests
		}
		if c.exceeds(limits) {
			r.DeniedClients++
			r.RequestsOfDenied += c.requests
		}
	}
}
