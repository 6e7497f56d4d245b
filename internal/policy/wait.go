package policy

import (
	"cmp"
	"fmt"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/fair"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// Wait lets requests wait for a slot or for tokens, instead of being denied at once.
type Wait struct {
	UpTo     string `json:"upTo"`               // a duration such as 5s
	Requests int64  `json:"requests,omitempty"` // of all clients together; 0: DefaultWaiting
}

// Values of Override.Priority.
const (
	PriorityHigh   = "High"
	PriorityNormal = "Normal"
	PriorityLow    = "Low"
)

// Bounds of a Wait, as in the CRD.
const (
	LongestWait    = limit.Minute
	DefaultWaiting = 1000
	MaxWaiting     = 10_000
)

// priorityOf parses Override.Priority.
func priorityOf(text string) (_ fair.Priority, known bool) {
	switch text {
	case PriorityHigh:
		return fair.High, true
	case PriorityLow:
		return fair.Low, true
	}
	return fair.Normal, text == "" || text == PriorityNormal
}

// waits reports whether requests wait at a limit. A shadow limit never delays one.
func (l *Limit) waits() bool { return l.Wait != nil && !l.onlyCounts() }

// sharesRateWithWait reports whether a limit has algorithm FairShare, a rate and wait.
func (l *Limit) sharesRateWithWait() bool {
	return l.Algorithm == FairShare && l.InFlight == nil && l.Wait != nil
}

// QueuesForSharedRate reports whether all clients of a limit wait for one token bucket. It is counted like one with
// sharing Exact.
func (l *Limit) QueuesForSharedRate() bool { return l.sharesRateWithWait() && l.Mode != Shadow }

// rule returns the compiled form. An invalid upTo becomes 0; checkWait reports it.
func (w *Wait) rule() queueing.Rule {
	upTo, _, _ := ParsePer(w.UpTo)
	return queueing.Rule{UpTo: upTo, Requests: int(cmp.Or(w.Requests, DefaultWaiting))}
}

// ShadowQueue is the queue of a limit in mode Shadow. No request waits in it, but the limit counts as admitted what the
// queue would have served.
type ShadowQueue struct {
	queueing.Rule

	// Params are those that the policy states. The Meter has a larger bucket.
	Params decide.Params
}

// shadowQueueOf returns the ShadowQueue for one rate of a limit, or nil.
func shadowQueueOf(l *Limit, params decide.Params) *ShadowQueue {
	if l.Wait == nil || l.waits() || params == (decide.Params{}) {
		return nil
	}
	return &ShadowQueue{Rule: l.Wait.rule(), Params: params}
}

// bucket returns the rate with a burst that also has the tokens for which requests would wait.
func (q *ShadowQueue) bucket() decide.Params {
	p := &q.Params
	awaited := math.Ceil(float64(p.Requests()) * float64(q.UpTo) / float64(p.Per()))
	burst := min(float64(p.Burst())+awaited, float64(decide.MaxRequests))
	larger, err := decide.TokenBucket(p.Requests(), p.Per(), limit.Amount(burst))
	if err != nil {
		return *p
	}
	return larger
}

// HasQueue reports whether the limit of a meter has the field wait, in any mode.
func (m *Meter) HasQueue() bool { return m.Waits || m.Shadow != nil }

// addQueue adds the queue of a limit, if it has one.
func (s *Snapshot) addQueue(id uint64, p *Policy, l *Limit) {
	if !l.waits() {
		return
	}
	if s.Queues == nil {
		s.Queues = map[uint64]queueing.Rule{}
	}
	rule := l.Wait.rule()
	switch {
	case !l.isForAll():
	case len(p.Targets) > 0: // a route has the limits of several domains
		rule.Group = "targets"
	default:
		rule.Group = "domain " + p.Domain
	}
	s.Queues[id] = rule
}

// isForAll reports whether all clients of a limit use one counter or capacity.
func (l *Limit) isForAll() bool { return len(l.Key) == 0 || l.Algorithm == FairShare }

// checkWait reports errors in the wait of a limit. Out has its expressions.
func checkWait(f *faults, field string, out *CompiledLimit, l *Limit) {
	checkOrder(f, field, l)
	if l.Wait == nil {
		return
	}
	upTo, calendar, err := ParsePer(l.Wait.UpTo)
	field += ".wait"
	switch {
	case err != nil || calendar != 0 || upTo > LongestWait:
		f.add(field+".upTo", "%q: use a duration from 1ms to 60s, such as 5s", l.Wait.UpTo)
	case l.Wait.Requests < 0 || l.Wait.Requests > MaxWaiting:
		f.add(field+".requests", "%d: use 1 to %d", l.Wait.Requests, MaxWaiting)
	case out.Reads.JSON:
		f.add(field, "a request waits before its body is read, so this limit cannot read request.json: remove wait, or use a header or the path")
	case l.OnDeny != nil && l.OnDeny.Format == JSONRPC:
		f.add(field, "a request waits before its body is read, so a denial could not have its id: remove wait, or use another onDeny.format")
	case l.InFlight != nil:
	case l.Algorithm != TokenBucket && l.Algorithm != FairShare:
		f.add(field, "a request can wait for a slot or for a token bucket, but not for a window of algorithm %s: use inFlight, TokenBucket or FairShare, or remove wait", l.Algorithm)
	case l.Ban != "":
		f.add(field, "a client that has used up its rate either waits or is banned: remove wait or ban")
	case l.Charge == Always:
		f.add(field, "this limit counts work that is already done, so waiting cannot slow it down: remove wait or charge")
	case out.Reads.AfterResponse() && l.Algorithm != FairShare:
		f.add(field, "only a shared rate lets requests wait for a cost from the response: use algorithm FairShare, or remove wait")
	case out.Reads.AfterResponse() && l.Burst == 0:
		f.add(field, "with a cost from the response, the burst decides what a waiting request reserves: add burst, with the cost of about four of your largest calls")
	}
}

// checkOrder reports errors in the fields of overrides that need a queue.
func checkOrder(f *faults, field string, l *Limit) {
	for i, o := range l.Overrides {
		at := fmt.Sprintf("%s.overrides[%d].priority", field, i)
		switch _, known := priorityOf(o.Priority); {
		case !known:
			f.add(at, "%q: use High, Normal or Low", o.Priority)
		case o.Priority != "" && l.Wait == nil:
			f.add(at, "a priority orders the requests that wait: add wait to the limit, or remove priority")
		case o.Reserved && (o.Minimum == 0 || l.InFlight == nil || l.Wait == nil):
			f.add(fmt.Sprintf("%s.overrides[%d].reserved", field, i), "it keeps the slots of a minimum free in a queue: add minimum, and give the limit inFlight and wait, or remove reserved")
		}
	}
}
