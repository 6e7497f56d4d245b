package main

import (
	"crypto/rand"
	"runtime/cgo"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/process/panics"
	"github.com/sluice-dev/sluice/internal/request"
)

// For an internal redirect, Envoy ends the stream and runs all filters again on a new one. Only the request's headers
// get from one stream to the next. So the module parks its state under a random token, and puts the token in a header.
// The new stream takes over the slots and reserved tokens, and asks only the limits that have not counted it yet.

const (
	// claimTime is how long parked state waits for the new stream. That stream may never reach the filter, for example
	// if its route disables it. Larger: slots return later in that case. Smaller: a slow filter in front of the module makes
	// the request count twice.
	claimTime = 5 * time.Second

	// maxParked bounds the memory of state that no stream claims. Further requests count twice.
	maxParked = 10_000
)

// redirected is the state of a request before an internal redirect.
type redirected struct {
	counted []uint32            // the limits that have counted it, see quotaID
	held    *held               // may be nil
	fields  []quotafields.Field // for the client

	replacesQuota bool

	expiry *time.Timer
}

// quotaID identifies a limit in memory of C, which must not have pointers of Go. After a change of the policies, the
// limit has another ID, and counts a redirected request again.
func quotaID(q *request.Quota) uint32 { return uint32(uintptr(unsafe.Pointer(q))) }

// redirectHeader returns the name of the header with the token. Each filter of a chain has its own.
func redirectHeader(settings cgo.Handle) string {
	return "x-sluice-redirect-" + strconv.FormatUint(uint64(settings), 10)
}

// parking has the state of requests between two streams. The zero value is ready.
type parking struct {
	size    atomic.Int32
	mu      sync.Mutex
	byToken map[string]*redirected
}

var redirects parking

// any reports whether any state is parked. Otherwise requests need not look for a token.
func (p *parking) any() bool { return p.size.Load() > 0 }

// park keeps the state of a request, and returns its token.
func (p *parking) park(r *redirected) (token string) {
	token = rand.Text()
	if p.size.Load() >= maxParked {
		r.held.end(nil)
		return token
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byToken == nil {
		p.byToken = map[string]*redirected{}
	}
	p.byToken[token] = r
	p.size.Add(1)
	r.expiry = time.AfterFunc(claimTime, panics.Func(func() {
		if p.claim(token) != nil {
			r.held.end(nil)
		}
	}))
	return token
}

// claim returns the state of a token once. It returns nil for any other text, which a client may have sent.
func (p *parking) claim(token string) *redirected {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := p.byToken[token]
	if r != nil {
		delete(p.byToken, token)
		p.size.Add(-1)
		r.expiry.Stop()
	}
	return r
}

// follow continues a redirected request. Call it after describe. R may be nil.
//
// If only the new route reads a cost from the response, or reads it elsewhere, the request counts anew. Otherwise the limits
// of the first route would miss that cost.
func (c *call) follow(r *redirected) {
	switch {
	case r == nil:
	case c.cost != nil && !r.held.settles(c.cost):
		r.held.end(nil)
	default:
		c.before = r
		c.Request.Counted = func(q *request.Quota) bool { return slices.Contains(r.counted, quotaID(q)) }
	}
}

// settles reports whether all holds of a request get the cost from the same place as c.
func (h *held) settles(c *cost) bool {
	if h == nil || h.cost == nil || h.cost.ResponseHeader != c.ResponseHeader {
		return false
	}
	a, b := h.cost.Metadata, c.Metadata // both are nil with a ResponseHeader
	return (a == nil || a.Namespace == b.Namespace && a.Key == b.Key) && (h.before == nil || h.before.settles(c))
}

// dropRedirect ends what an undecided call has taken over.
func (c *call) dropRedirect() {
	if c.before != nil {
		c.before.held.end(nil)
		c.before = nil
	}
}

// listCounted writes the limits that have counted a decided request, and returns their number. Limits that don't fit
// count the request again after a redirect.
func (c *call) listCounted(ids []uint32) (n int) {
	if c.before != nil {
		n = copy(ids, c.before.counted)
	}
	for i := 0; i < len(c.Answer.Applied) && n < len(ids); i, n = i+1, n+1 {
		ids[n] = quotaID(c.Answer.Applied[i].Quota)
	}
	return n
}
