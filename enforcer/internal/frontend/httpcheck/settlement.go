package httpcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
)

// usageReader is a Holder that knows whether any limit of a hold reads usage.
type usageReader interface {
	ReadsUsage(hold string) bool
}

const unreadUsage = "no limit of this hold reads usage, so it does not count: report a cost, or give the limit cost: usage.total"

// Settlement is a request.Settlement as callers send it.
type Settlement struct {
	Cost     *int64               `json:"cost,omitempty"`
	Costs    map[string]int64     `json:"costs,omitempty"`
	Response *Response            `json:"response,omitempty"`
	Usage    *Usage               `json:"usage,omitempty"`
	Request  *requestjson.Request `json:"request,omitempty"`
	Cancel   bool                 `json:"cancel,omitempty"`
}

// Response is the response in a Settlement.
type Response struct {
	Status    int64             `json:"status,omitempty"`
	Headers   map[string]string `json:"headers,omitempty"`
	Trailers  map[string]string `json:"trailers,omitempty"`
	Aborted   bool              `json:"aborted,omitempty"`
	NeverSent bool              `json:"neverSent,omitempty"`
}

// Usage is the usage of a language model in a reservation or a Settlement, see request.Usage.
type Usage struct {
	Input       int64  `json:"input,omitempty"`
	CachedInput int64  `json:"cachedInput,omitempty"`
	CacheWrite  int64  `json:"cacheWrite,omitempty"`
	Output      int64  `json:"output,omitempty"`
	Model       string `json:"model,omitempty"`
}

// The statuses of HTTP.
const minStatus, maxStatus = 100, 599

// maxUsage bounds each number of a Usage, so that their sum cannot overflow.
const maxUsage int64 = 1e15

// maxModel is the length in bytes of the longest name of a model in a reservation. Its hold contains the name.
const maxModel = 256

// Expected checks the usage of a reservation, and returns it in the form that limits read. It returns nil for nil.
func (u *Usage) Expected() (*request.Usage, error) {
	if u == nil {
		return nil, nil //nolint:nilnil // the usage is optional
	}
	if len(u.Model) > maxModel {
		return nil, fmt.Errorf("usage.model has %d bytes: send a name of at most %d", len(u.Model), maxModel)
	}
	usage, err := u.parse()
	return &usage, err
}

func (u *Usage) parse() (request.Usage, error) {
	if min(u.Input, u.CachedInput, u.CacheWrite, u.Output) < 0 || max(u.Input, u.CachedInput, u.CacheWrite, u.Output) > maxUsage {
		return request.Usage{}, fmt.Errorf("usage has a number that is out of range: send 0 to %d tokens", maxUsage)
	}
	return request.Usage{Input: u.Input, CachedInput: u.CachedInput, CacheWrite: u.CacheWrite, Output: u.Output, Model: u.Model}, nil
}

func (s *Settlement) isItemized() bool {
	return s.Costs != nil || s.Response != nil || s.Usage != nil || s.Request != nil || s.Cancel
}

// Parse checks a settlement, and returns it in the form that limits read. The error says what to send instead.
func (s *Settlement) Parse() (*request.Settlement, error) {
	out := &request.Settlement{Costs: make(map[string]limit.Amount, len(s.Costs)), Cost: (*limit.Amount)(s.Cost)}
	if s.Cancel && s.Cost != nil && *s.Cost != 0 {
		return nil, errors.New("cancel means a cost of 0: omit either cancel or cost")
	}
	if s.Cancel {
		out.Cost = new(limit.Amount)
	}
	if s.Cost != nil && *s.Cost < 0 {
		return nil, errors.New("the cost is negative: send 0 or more, or omit it to keep the estimates")
	}
	for name, cost := range s.Costs {
		if cost < 0 {
			return nil, fmt.Errorf("costs[%.200q] is negative: send 0 or more", name)
		}
		out.Costs[name] = limit.Amount(cost)
	}
	if s.Request != nil {
		out.Request = &request.Request{}
		if err := s.Request.Fill(out.Request, &request.HTTP{}); err != nil {
			return nil, fmt.Errorf("request: %w", err)
		}
	}
	var err error
	out.Response, err = s.response()
	return out, err
}

// response returns the response with its usage, or nil if the settlement has neither.
func (s *Settlement) response() (out *request.Response, err error) {
	if r := s.Response; r != nil {
		if (r.Status < minStatus || r.Status > maxStatus) && (r.Status != 0 || !r.Aborted && !r.NeverSent) {
			return nil, fmt.Errorf("response.status is %d: send an HTTP status, or say that the request was aborted or never sent", r.Status)
		}
		out = &request.Response{
			Status: int(r.Status), Headers: lowerNames(r.Headers), Trailers: lowerNames(r.Trailers), Aborted: r.Aborted, NeverSent: r.NeverSent,
		}
	}
	if s.Usage != nil {
		out = cmp.Or(out, &request.Response{})
		if out.Usage, err = s.Usage.parse(); err != nil {
			return nil, err
		}
		out.Usage.Seen = true
		out.Usage.Final = !out.Aborted
	}
	return out, nil
}

// lowerNames returns headers with names in lower case, or nil without any. Of two spellings of a name, the greater value wins.
func lowerNames(headers map[string]string) request.Lookup {
	if len(headers) == 0 {
		return nil
	}
	out := make(request.Values, len(headers))
	for name, value := range headers {
		name = strings.ToLower(name)
		out[name] = max(out[name], value)
	}
	return out
}

func (h *handler) settleItemized(ctx context.Context, hold string, in *Settlement) error {
	s, err := in.Parse()
	if err != nil {
		return err
	}
	return h.options.Holder.SettleItemized(ctx, hold, s)
}
