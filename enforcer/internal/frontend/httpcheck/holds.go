package httpcheck

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// Holder keeps holds. It must be safe for concurrent use.
type Holder interface {
	// Reserve decides a request, and keeps its charges as a hold. It returns the hold, or "" if the
	// request is denied.
	Reserve(req *request.Request, ans *request.Answer, timeout time.Duration) (hold string, err error)

	// Settle replaces the charges of a hold by the real cost.
	Settle(ctx context.Context, hold string, cost int64) error

	// SettleItemized gives each limit of a hold its own cost.
	SettleItemized(ctx context.Context, hold string, s *request.Settlement) error

	// Renew lets a hold end after a timeout from now.
	Renew(ctx context.Context, hold string, timeout time.Duration) error

	// Abandon returns the slots of a hold whose caller has left, and leaves its tokens to expire.
	Abandon(hold string)
}

// HoldError is the error of a Holder, or of Options.Balances. Code is the HTTP status for the caller.
type HoldError struct {
	Code    int
	Message string
}

// Error returns the message.
func (e *HoldError) Error() string { return e.Message }

// DefaultHoldTimeout is the timeout of a hold whose caller does not set one.
const DefaultHoldTimeout = 30 * time.Second

const minTimeout, maxTimeout = 100 * time.Millisecond, 24 * time.Hour

// CheckHoldTimeout returns an error if a timeout is too short or too long.
func CheckHoldTimeout(d time.Duration) error {
	if d < minTimeout || d > maxTimeout {
		return fmt.Errorf("timeout is %v: send a duration from %v to %v", d, minTimeout, maxTimeout)
	}
	return nil
}

// CheckEstimate returns an error if a reservation has a negative cost.
func CheckEstimate(req *request.Request) error {
	const advice = "reserve 0 or more, and send refunds with a check"
	if req.Cost < 0 {
		return errors.New("cost is negative: " + advice)
	}
	for i := range req.Descriptors {
		if d := &req.Descriptors[i]; d.HasCost && d.Cost < 0 {
			return fmt.Errorf("descriptors[%d].cost is negative: %s", i, advice)
		}
	}
	return nil
}

// holdCall is the body of the calls about holds.
type holdCall struct {
	requestjson.Request
	Timeout string `json:"timeout,omitempty"` // a duration such as 30s
	Wait    string `json:"wait,omitempty"`    // likewise

	KeepEstimate bool   `json:"keepEstimate,omitempty"`
	Usage        *Usage `json:"usage,omitempty"`
}

// timeout returns the timeout of a call.
func (c *holdCall) timeout() (time.Duration, error) {
	if c.Timeout == "" {
		return DefaultHoldTimeout, nil
	}
	d, err := time.ParseDuration(c.Timeout)
	if err != nil {
		return 0, fmt.Errorf("timeout is %q: send a duration such as \"30s\"", c.Timeout)
	}
	return d, CheckHoldTimeout(d)
}

// readReserve fills the request in the scratch from the JSON body.
func readReserve(r *http.Request, s *scratch) error {
	var c holdCall
	if err := requestjson.Decode(http.MaxBytesReader(nil, r.Body, maxBody), &c); err != nil {
		return fmt.Errorf("the body is not a reservation: %w", err)
	}
	var err error
	if s.timeout, err = c.timeout(); err != nil {
		return err
	}
	if s.req.Usage, err = c.Usage.Expected(); err != nil {
		return err
	}
	if c.Timeout != "" { // the default says nothing about the request
		s.req.MaxDuration = limit.Span(s.timeout)
	}
	s.req.UnknownCost = c.Cost == nil
	s.req.KeepEstimate = c.KeepEstimate
	if err := s.fill(&c.Request, c.Wait); err != nil {
		return err
	}
	return CheckEstimate(&s.req)
}

// writeReserve is writeCheck with the hold.
func writeReserve(w http.ResponseWriter, s *scratch) {
	if s.ans.Outcome == request.NotLimited && slices.ContainsFunc(s.ans.Applied, isPausedSlot) {
		s.ans.Outcome = request.Admitted                      // some callers settle only such holds
		defer func() { s.ans.Outcome = request.NotLimited }() // for the metrics
	}
	writeAnswer(w, s, func(body []byte) []byte {
		if s.hold == "" {
			return body
		}
		body = body[:len(body)-1]
		if timeout, ok := s.ans.SlotTimeout(&s.req); ok {
			body = strconv.AppendQuote(append(body, `,"slotTimeout":`...), timeout.Duration().String())
		}
		if s.ans.KeepsAbandoned() {
			body = append(body, `,"keepsAbandoned":true`...)
		}
		return append(strconv.AppendQuote(append(body, `,"hold":`...), s.hold), '}')
	})
}

func isPausedSlot(v request.Verdict) bool { return v.Quota.Paused && v.Quota.InFlight && !v.Denied }

// hold answers POST /v1/settle/{hold} and /v1/renew/{hold}.
func (h *handler) hold(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	hold, settles := strings.CutPrefix(r.URL.Path, settlePath)
	if !settles {
		hold = strings.TrimPrefix(r.URL.Path, renewPath)
	}
	if err := h.options.Authorizer.AuthorizeHold(r, hold); err != nil {
		refuse(w, err)
		return
	}
	var c holdUpdate
	if err := h.endOrRenew(r, hold, &c, settles); err != nil {
		writeError(w, err)
		h.observe("invalid", began)
		return
	}
	answer := `{"outcome":"done"}`
	if reader, ok := h.options.Holder.(usageReader); ok && c.Usage != nil && !reader.ReadsUsage(hold) {
		answer = `{"outcome":"done","warning":"` + unreadUsage + `"}`
	}
	jsonhttp.WriteText(w, http.StatusOK, jsonhttp.Type, []byte(answer))
	h.observe("admitted", began)
}

// holdUpdate is the body of a settlement or a renewal.
type holdUpdate struct {
	Settlement
	Timeout string `json:"timeout,omitempty"`
}

// endOrRenew reads the body into c, and performs it.
func (h *handler) endOrRenew(r *http.Request, hold string, c *holdUpdate, settles bool) error {
	if err := requestjson.Decode(http.MaxBytesReader(nil, r.Body, maxBody), c); err != nil {
		return fmt.Errorf("the body is not valid: %w", err)
	}
	switch {
	case c.isItemized() && !settles:
		return errors.New("a renewal has only a timeout: send costs, response and usage to /v1/settle")
	case c.isItemized():
		return h.settleItemized(r.Context(), hold, &c.Settlement)
	case settles && (c.Cost == nil || *c.Cost < 0):
		return errors.New(`send the real cost, such as {"cost": 123}; to return only a slot, send the cost that you have reserved`)
	case settles:
		return h.options.Holder.Settle(r.Context(), hold, *c.Cost)
	}
	timeout, err := (&holdCall{Timeout: c.Timeout}).timeout()
	if err != nil {
		return err
	}
	return h.options.Holder.Renew(r.Context(), hold, timeout)
}

const (
	settlePath = "/v1/settle/"
	renewPath  = "/v1/renew/"
)

// isHold reports whether a URL is that of an existing hold.
func isHold(u *url.URL) bool {
	return strings.HasPrefix(u.Path, settlePath) || strings.HasPrefix(u.Path, renewPath)
}
