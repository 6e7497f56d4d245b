package replay

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

const (
	// DefaultMaxClients is the default of Options.MaxClients. It is also the default spec.maxKeys of a pool.
	DefaultMaxClients = 1_000_000

	// deniedPart is the ratio of Options.MaxClients to the number of denied clients whose keys are kept.
	deniedPart = 4

	// requestsPerCheck is how often Run checks its context.
	requestsPerCheck = 1024
)

// Options configure a replay. The zero value is valid if all policies apply to the same requests.
type Options struct {
	// Domain applies the policies of one domain to all requests. Gateway, as NAMESPACE/NAME, applies the policies with
	// targets as that Gateway would. Set at most one of them.
	Domain, Gateway string

	// FrontEnd would send the requests. With nil, it is one that sees no bodies.
	FrontEnd *capability.FrontEnd

	// Skip names limits to leave out, as LIMIT, POLICY/LIMIT or NAMESPACE/POLICY/LIMIT.
	Skip []string

	// Top is the highest length of Limit.MostDenied. The default is DefaultTop.
	Top int

	// MaxClients bounds the counters of the engine, and the clients that all limits together list. The default is
	// DefaultMaxClients.
	MaxClients int

	// HideKeys keeps the text of the log out of the result and of errors, see Result.KeysHidden.
	HideKeys bool

	// Decided is called for each request, with whether any limit would deny it. It may be nil.
	Decided func(e *accesslog.Entry, denied bool)
}

// Run decides all requests of a log by the policies of a snapshot. The same input gives the same result. It returns an
// error if the log has no request, or if no limit can be replayed.
func Run(ctx context.Context, snapshot *policy.Snapshot, log *accesslog.Reader, o Options) (*Result, error) {
	o.Top, o.MaxClients = cmp.Or(o.Top, DefaultTop), cmp.Or(o.MaxClients, DefaultMaxClients)
	p, err := newPlan(snapshot, &o)
	if err != nil {
		return nil, err
	}
	summary, err := Load(log, o.HideKeys)
	if err != nil {
		return nil, err
	}
	running, err := p.compile(&summary.Has)
	if err != nil {
		return nil, err
	}
	n, err := newNode(running, summary.First, o.MaxClients)
	if err != nil {
		return nil, err
	}
	r := newRun(p, n, &o)
	r.headers.logHas = summary.Has.Header
	for i := 0; i%requestsPerCheck != 0 || ctx.Err() == nil; i++ {
		entry, err := log.Next()
		if errors.Is(err, io.EOF) {
			return r.result(summary), nil
		} else if err != nil {
			return nil, err
		}
		r.decide(entry)
	}
	return nil, ctx.Err()
}

// run is the state of one replay.
type run struct {
	*plan
	options *Options
	node    *node

	timeline timeline
	total    *counts
	byName   map[policy.Name]*limitCounts
	byQuota  map[*request.Quota]*limitCounts // each override has its own Quota

	enforced  int64 // see Result.Enforced
	logged429 int64
	noRoom    int64 // requests that the engine could not check

	router  Router
	headers loggedHeaders
	answer  request.Answer
	input   expression.Input
}

// limitCounts is what a replay counts for one limit.
type limitCounts struct {
	series  *counts
	clients clients
}

func newRun(p *plan, n *node, o *Options) *run {
	r := &run{
		plan: p, node: n, options: o, byName: map[policy.Name]*limitCounts{}, byQuota: map[*request.Quota]*limitCounts{},
		router: Router{Domain: p.domain, Gateway: p.gateway},
	}
	r.total = r.timeline.newSeries()
	room := &clientRoom{admitted: o.MaxClients, denied: o.MaxClients / deniedPart}
	for _, l := range p.limits {
		r.byName[l.id] = &limitCounts{r.timeline.newSeries(), clients{key: l.compiled.Key, room: room, byHash: map[uint64]client{}}}
	}
	return r
}

// decide replays one request, and counts the verdicts.
func (r *run) decide(e *accesslog.Entry) {
	r.node.advance(e.Time)
	req := r.router.Request(e)
	if logged, ok := req.HTTP.Headers.(*canonical.Headers); ok {
		r.headers.Headers = logged
		req.HTTP.Headers = &r.headers
	}
	if r.options.FrontEnd.SeesBodies() {
		req.Body = request.BodyAbsent
		req.HTTP.JSON = nil
		if canonical.HasNoBody(req.HTTP) {
			req.HTTP.JSON = canonical.Query(canonical.RawQuery(req.HTTP.Query)) // the query stands in for the body
		}
	}
	r.input.HTTP = req.HTTP
	if hadRoom := r.node.decide(req, &r.answer, e); !hadRoom || r.answer.Unavailable() {
		r.noRoom++
	}
	now := r.node.now
	denied := r.answer.Outcome == request.Denied
	if denied {
		r.enforced++
	}
	point := r.timeline.point(int64(now) / int64(limit.Second))
	verdicts := r.answer.Applied
	if r.answer.Refusal != nil || r.answer.Conflict != "" {
		verdicts = append(verdicts, r.answer.Verdict)
	}
	for len(verdicts) > 0 {
		l := r.countsOf(verdicts[0].Quota)
		keys := 1
		for keys < len(verdicts) && verdicts[keys].Doubt.HasKey() && r.countsOf(verdicts[keys].Quota) == l {
			keys++
		}
		for i := range keys {
			l.clients.add(&r.input, now, &verdicts[i])
		}
		denies := slices.ContainsFunc(verdicts[:keys], func(v request.Verdict) bool { return v.Denied })
		l.series.add(point, denies)
		denied = denied || denies
		verdicts = verdicts[keys:]
	}
	r.total.add(point, denied)
	if e.Status == http.StatusTooManyRequests {
		r.logged429++
	}
	if r.options.Decided != nil {
		r.options.Decided(e, denied)
	}
}

// maxQuotas bounds run.byQuota, because with rate.from each request may have a Quota of its own.
const maxQuotas = 1 << 16

func (r *run) countsOf(q *request.Quota) *limitCounts {
	l := r.byQuota[q]
	if l == nil {
		l = r.byName[policy.Name{Namespace: q.Namespace, Policy: q.Policy, Limit: q.Limit}]
		if len(r.byQuota) >= maxQuotas {
			clear(r.byQuota)
		}
		r.byQuota[q] = l
	}
	return l
}

// result returns the figures and the warnings, at the end of the log.
func (r *run) result(s accesslog.Summary) *Result {
	out := &Result{Log: Describe(s), Enforced: r.enforced, Start: r.timeline.start(), StepSeconds: r.timeline.step}
	out.Series, out.Requests, out.Denied = r.timeline.export(r.total)
	for _, p := range r.policies {
		out.Policies = append(out.Policies, p.String())
	}
	for _, l := range r.limits {
		out.Limits = append(out.Limits, r.limitResult(l))
	}
	out.Warnings = r.warnings(s, out)
	if r.options.HideKeys {
		out.hideKeys()
	}
	return out
}

func (r *run) limitResult(l *plannedLimit) Limit {
	out := Limit{
		Name: l.name, Rate: l.rate(), Key: append([]string{}, l.spec.Key...), Shadow: l.compiled.Shadow(), Skipped: l.skipped,
		MostDenied: []Client{}, Series: Series{Requests: []int64{}, Denied: []int64{}},
	}
	if c := r.byName[l.id]; l.skipped == "" {
		out.Series, out.Requests, out.Denied = r.timeline.export(c.series)
		out.Clients = int64(len(c.clients.byHash))
		out.DeniedClients = int64(len(c.clients.denied))
		out.ClientsCapped = c.clients.capped
		out.MostDenied = c.clients.mostDenied(r.options.Top)
	}
	return out
}
