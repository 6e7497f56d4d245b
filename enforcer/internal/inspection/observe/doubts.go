package observe

import (
	"fmt"
	"maps"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

// doubts counts the requests whose content a limit could not read. It sees each of them, because a sample would miss rare
// ones. It is safe for concurrent use. The zero value is ready.
type doubts struct {
	mu  sync.Mutex
	all map[doubtKey]doubt // guarded by mu
}

// The outcomes of such a request, as in metrics.
const (
	refused     = "refused"
	wouldRefuse = "would_refuse"
	charged     = "charged"
)

type doubtKey struct {
	limit   policy.Name
	reason  request.RefusalReason
	outcome string
}

type doubt struct {
	requests uint64
	detail   string // of the first recent request, so that the status does not keep changing
	until    limit.Instant
	cost     string // the expression that had no price, so that an edit ends the warning
}

// noteDoubts counts what the limits of a decided request could not read.
func (o *Observer) noteDoubts(ans *request.Answer) {
	if ans.Refusal != nil {
		o.noteDoubt(ans.Verdict.Quota, ans.Refusal.Reason, refused, "")
	} else if ans.Conflict != "" {
		o.noteDoubt(ans.Verdict.Quota, request.ConflictingHeaders, refused, "")
	}
	for i := range ans.Applied {
		switch v := &ans.Applied[i]; {
		case v.Doubt == nil:
		case v.Doubt.Refuses():
			o.noteDoubt(v.Quota, v.Doubt.Refusal.Reason, wouldRefuse, v.Doubt.Refusal.Detail)
		case v.Doubt.InvalidCost != "":
			o.noteDoubt(v.Quota, request.InvalidCost, charged, v.Doubt.InvalidCost)
		}
	}
}

func (o *Observer) noteDoubt(q *request.Quota, reason request.RefusalReason, outcome, detail string) {
	key := doubtKey{nameOf(q), reason, outcome}
	var cost string
	if reason == request.NoPrice {
		cost = responseCostOf(o.engine.Snapshot().Limit(key.limit))
	}
	if o.doubts.add(o.now(), key, detail, cost) && (outcome != refused || reason == request.NoPrice) {
		o.log.Warn("a limit cannot read some requests", "problem", new(key.warning(detail)).String())
	}
}

// noteUnpriced counts a response for whose model the cost of a limit has failed.
func (o *Observer) noteUnpriced(q *request.Quota, model string) {
	o.noteDoubt(q, request.NoPrice, charged, fmt.Sprintf("%.100q", model))
}

// responseCostOf returns the source of a limit's cost from the response, or "". The limit may be nil.
func responseCostOf(l *policy.CompiledLimit) string {
	if l == nil || l.ResponseCost == nil {
		return ""
	}
	return l.ResponseCost.Source()
}

// add counts a request, and reports whether it is the first of its kind in a while.
func (d *doubts) add(now limit.Instant, key doubtKey, detail, cost string) (isFirst bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[doubtKey]doubt{}
	}
	known := d.all[key]
	isFirst = known.until <= now || known.cost != cost
	if isFirst {
		known.detail = detail
		known.cost = cost
	}
	known.requests++
	known.until = now.Add(suppliedFor)
	d.all[key] = known
	return isFirst
}

// of returns a copy of the doubts, and forgets those of limits that a snapshot lacks.
func (d *doubts) of(s *policy.Snapshot) map[doubtKey]doubt {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.all, func(key doubtKey, _ doubt) bool { return s.Limit(key.limit) == nil })
	return maps.Clone(d.all)
}

// current returns the warnings that an edit of the limit has not settled.
func (d *doubts) current(now limit.Instant, s *policy.Snapshot) (all []report.Unsupplied) {
	for key, known := range d.of(s) {
		l := s.Limit(key.limit)
		isOpen := (key.outcome == wouldRefuse && l.Shadow()) || (key.outcome == charged && !l.DeniesInvalidCost)
		if key.reason == request.NoPrice {
			isOpen = known.cost == responseCostOf(l)
		}
		if isOpen && now < known.until {
			all = append(all, key.warning(known.detail))
		}
	}
	return all
}

func (k doubtKey) warning(detail string) report.Unsupplied {
	u := report.Unsupplied{Namespace: k.limit.Namespace, Policy: k.limit.Policy, Limit: k.limit.Limit, Value: report.UnreadableContent}
	switch {
	case k.outcome == wouldRefuse:
		u.Message = fmt.Sprintf("limit %s would refuse some requests in mode Enforce, with %.200q: correct their clients, or what the limit reads", u.Limit, detail)
	case k.outcome == refused:
		u.Message = fmt.Sprintf("limit %s refuses some requests, because its cost fails for them, as for a model without a price: "+
			"if you offer that model, add its price to the cost", u.Limit)
	case k.reason == request.NoPrice:
		u.Message = fmt.Sprintf("the cost of limit %s fails for some responses, such as one from the model %s, so they pay as the requested or undated model, "+
			"or else as the most expensive one: add a price for that name", u.Limit, detail)
	default:
		u.Message = fmt.Sprintf("limit %s may charge some requests too little, because %.100s is negative or no number: "+
			"set onInvalidCost: Deny to refuse them", u.Limit, detail)
	}
	return u
}

// unreadable returns the counts for the metrics.
func (o *Observer) unreadable() (all []admin.Unreadable) {
	for key, known := range o.doubts.of(o.engine.Snapshot()) {
		all = append(all, admin.Unreadable{
			Namespace: key.limit.Namespace, Policy: key.limit.Policy, Limit: key.limit.Limit,
			Reason: key.reason.String(), Outcome: key.outcome, Requests: known.requests,
		})
	}
	return all
}
