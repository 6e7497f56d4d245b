package httpcheck

import (
	"errors"
	"net/http"
	"time"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
)

// balanceJSON is a request.Balance in an answer.
type balanceJSON struct {
	Limit      string `json:"limit"` // policy/limit
	Descriptor *int   `json:"descriptor,omitempty"`

	Deny      bool `json:"deny,omitempty"`
	Unlimited bool `json:"unlimited,omitempty"`
	Shadow    bool `json:"shadow,omitempty"`

	// These are absent with Deny and Unlimited.
	Quota       *int64    `json:"quota,omitempty"` // the burst
	Used        *int64    `json:"used,omitempty"`
	Held        *int64    `json:"held,omitempty"`
	Left        *int64    `json:"left,omitempty"`
	ResetAt     time.Time `json:"resetAt,omitzero"`
	Approximate bool      `json:"approximate,omitempty"`
}

func balanceOf(b *request.Balance) balanceJSON {
	out := balanceJSON{Limit: quotafields.Name(b.Quota), Deny: b.Deny, Unlimited: b.Unlimited, Shadow: b.Quota.Shadow, Approximate: b.Approximate}
	if b.Descriptor >= 0 {
		out.Descriptor = &b.Descriptor
	}
	if !b.Deny && !b.Unlimited {
		out.Quota = new(int64(b.Quota.Burst))
		out.Used = new(int64(b.Used))
		out.Held = new(int64(b.Held))
		out.Left = new(int64(b.Left))
		out.ResetAt = b.ResetTime()
	}
	return out
}

// balance answers POST /v1/balance/{domain}. It is not a decision, so Options.Observe does not see it.
func (h *handler) balance(w http.ResponseWriter, r *http.Request, domain string) {
	if _, err := h.options.Authorizer.AuthorizeDomain(r, domain); err != nil {
		refuse(w, err)
		return
	}
	s := &scratch{req: request.Request{Domain: domain, Cost: 1, Caller: r.Context()}}
	if err := readCheck(r, s); err != nil {
		jsonhttp.Problem(w, jsonhttp.CodeOf(err), err.Error())
		return
	}
	balances, err := h.options.Balances(&s.req)
	if err != nil {
		writeError(w, err)
		return
	}
	var answer struct {
		Limits []balanceJSON `json:"limits"`
	}
	answer.Limits = make([]balanceJSON, len(balances))
	for i := range balances {
		answer.Limits[i] = balanceOf(&balances[i])
	}
	if h.options.Node != "" {
		w.Header().Set("X-Sluice-Node", h.options.Node)
	}
	jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, answer)
}

// writeError writes a HoldError with its status, and any other error as one in the call.
func writeError(w http.ResponseWriter, err error) {
	code := jsonhttp.CodeOf(err)
	if refused, ok := errors.AsType[*HoldError](err); ok {
		code = refused.Code
	}
	if code == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	jsonhttp.Problem(w, code, err.Error())
}
