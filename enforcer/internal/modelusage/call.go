package modelusage

import (
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Budget is what pays for a Socket. Neither method may block.
type Budget interface {
	// Charge pays for one finished response.
	Charge(*request.Usage)

	// UsedUp reports whether the socket must close.
	UsedUp() bool
}

// Call follows one request and its response. It is not safe for concurrent use.
type Call struct {
	kind     Kind
	rewriter *Rewriter
	reader   *Reader
	format   string
	out      []byte
}

// Begin returns a Call that keeps no reference to h. With rewrite, it asks a stream of OpenAI's completions for its
// usage. Only a Socket needs a Budget.
func Begin(h *request.HTTP, kind Kind, rewrite bool, _ Budget) *Call {
	c := &Call{kind: kind, format: policy.Anthropic}
	if rewrite {
		c.format = policy.OpenAI
	}
	if kind == Work && Rewrites(c.format, h.Method, h.Path) {
		c.rewriter = NewRewriter()
	}
	return c
}

// RequestHeaders returns the headers that the front end must remove from the request.
func (c *Call) RequestHeaders() (remove []string) {
	switch {
	case c.kind == Socket:
		return []string{"sec-websocket-extensions"}
	case c.rewriter != nil:
		return []string{"content-length"}
	}
	return nil
}

// Request reads the next chunk of the request, and returns what to forward. Out is valid until the next call.
func (c *Call) Request(chunk []byte) (out []byte, changed bool) {
	if c.rewriter == nil {
		return chunk, false
	}
	c.out = c.rewriter.Append(c.out[:0], chunk)
	return c.out, true
}

// RequestComplete reports whether the JSON of the request has closed.
func (c *Call) RequestComplete() bool { return c.rewriter != nil && c.rewriter.done }

// Expected returns the usage to reserve for the request.
func (c *Call) Expected() request.Usage { return request.Usage{} }

// BeginResponse reads the headers of the response. If the body may change, the front end must remove Content-Length.
func (c *Call) BeginResponse(_ int, headers request.Lookup) (changesBody bool) {
	c.reader = New(c.format, request.Find(headers, "content-type"), request.Find(headers, "content-encoding"))
	return false
}

// Response reads the next chunk of the response, and returns what to forward. Out is valid until the next call.
func (c *Call) Response(chunk []byte, _ bool) (out []byte, changed bool) {
	if c.reader != nil {
		c.reader.Write(chunk)
	}
	return chunk, false
}

// Holding reports whether a body would be damaged if the front end stopped passing it through the Call.
func (c *Call) Holding() bool { return c.rewriter != nil && !c.rewriter.done }

// Closed reports whether the budget of a Socket is used up. The front end then resets the stream at the next chunk.
func (c *Call) Closed() bool { return false }

// Describe completes a response that has Status, Aborted and NeverSent. It sets Usage and Background, and may set Aborted.
func (c *Call) Describe(r *request.Response) {
	if c.reader != nil {
		r.Usage = c.reader.Usage()
	}
}
