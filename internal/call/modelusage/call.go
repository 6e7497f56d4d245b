// Package modelusage finds out how many tokens a call to a language model has used. It reads the APIs of OpenAI and
// compatible servers, Anthropic, Gemini, Ollama, Cohere, Bedrock, SGLang, TGI and llama.cpp: as JSON, as streams and on
// WebSockets. Where the usage is missing, it estimates it from the request and from the response so far.
//
// A body may arrive in any chunks, and may have any size. A Call keeps a few KiB of it, or up to 48 KiB if the response is
// compressed or has very many answers. It follows the structure of the JSON, so generated text that looks like usage is not read as usage.
package modelusage

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
	"github.com/sluice-dev/sluice/internal/request"
)

// Budget is what pays for a Socket. Neither method may block.
type Budget interface {
	// Charge pays for one finished response, or for an estimated part of one.
	Charge(*request.Usage)

	// UsedUp reports whether the socket must close.
	UsedUp() bool
}

// Call follows one request and its response. It is not safe for concurrent use.
type Call struct {
	kind       Kind
	pathModel  string
	deployment string // it selects the model, whatever the body says
	revisits   bool   // it reads, cancels or changes earlier work, whose usage the response may repeat
	target     string // the last segment of the path, if the request may only store metadata
	readsOne   bool   // it reads or cancels a response. Other stored things, such as files, may have what the client has written.
	noOutput   bool   // the model generates no text
	anyTask    bool   // the route also serves tasks without output, such as reranking
	connect    bool   // the method is CONNECT
	announced  bool   // the headers announce a body
	signed     bool   // a change of its headers or its body would break its signature

	asksForUsage bool // a stream would have no usage unless its request is rewritten

	prompt   prompt
	rewriter *rewriter // nil: the request stays as it is
	socket   *socket   // nil unless the request asks for an upgrade that the server has not refused

	body      body
	filter    *filter // nil: the response stays as it is
	reply     reply
	inHeaders request.Usage // counts if the body reports no output
}

// Begin returns a Call that keeps no reference to h. With rewrite, it asks a stream of OpenAI's completions for its
// usage. Only a Socket needs a Budget.
func Begin(h *request.HTTP, kind Kind, rewrite bool, b Budget) *Call {
	c := &Call{kind: kind, pathModel: modelInPath(h.Path), deployment: deploymentInPath(h.Path), connect: h.Method == "CONNECT"}
	c.revisits = kind == Stored && h.Method != "POST" || kind == Auxiliary && (h.Method == "PATCH" || matchesOnly(h.Path, cancelPaths))
	if kind == Work && h.Method == "POST" && isCanonical(h) && matchesOnly(h.Path, metadataPaths) {
		c.target = strings.Clone(path.Base(h.Path))
	}
	c.readsOne = matchesAny(h.Path, responsePaths)
	c.noOutput = isCanonical(h) && matchesAny(h.Path, noOutputPaths)
	c.anyTask = matchesAny(h.Path, anyTaskPaths)
	if matchesAny(h.Path, wrappedPaths) {
		c.body.wrapper = &wrapper{}
	}
	c.announced = strings.Trim(request.Find(h.Headers, "content-length"), "0") != ""
	c.prompt.stream = matchesAny(h.Path, streamPaths)
	c.prompt.compressed = contentEncoding(h.Headers) != ""
	c.prompt.upload = isUpload(request.Find(h.Headers, "content-type"))
	c.asksForUsage = kind == Work && rewrite && h.Method == "POST" && isCompletions(h)
	c.signed = isSigned(h.Headers)
	switch {
	case kind == Socket:
		c.socket = newSocket(h, b)
	case c.asksForUsage && !c.prompt.compressed && !c.signed:
		c.rewriter = &rewriter{}
	}
	return c
}

func isUpload(contentType string) bool {
	contentType = strings.ToLower(contentType)
	return slices.ContainsFunc([]string{"multipart/", "audio/", "video/", "image/", "application/octet-stream"},
		func(prefix string) bool { return strings.HasPrefix(contentType, prefix) })
}

// isSigned reports whether a request claims a signature: that of AWS, or one of the two standards for HTTP. The signature
// may be fake, so a call that hides its usage with it still pays an estimate.
func isSigned(headers request.Lookup) bool {
	credentials := request.Find(headers, "authorization")
	return strings.HasPrefix(credentials, "AWS4-") || strings.HasPrefix(credentials, "Signature ") || request.Find(headers, "signature-input") != ""
}

// Signed reports whether the front end must leave the headers of the request as they are, apart from RequestHeaders.
func (c *Call) Signed() bool { return c.signed }

// RequestHeaders returns the headers that the front end must remove from the request.
func (c *Call) RequestHeaders() (remove []string) {
	switch {
	case c.kind == Socket: // compressed frames would hide the usage
		return []string{"sec-websocket-extensions"}
	case c.rewriter != nil:
		return []string{"content-length"}
	}
	return nil
}

// Request reads the next chunk of the request, and returns what to forward: the chunk itself, unless it has changed.
func (c *Call) Request(chunk []byte) (out []byte, changed bool) {
	if c.socket != nil {
		c.socket.request(chunk)
	}
	// A server may ignore the request for an upgrade, and answer the body.
	if c.kind == Work || c.kind == Socket && !c.upgraded() {
		c.prompt.write(chunk)
	}
	if c.rewriter == nil {
		return chunk, false
	}
	s := sink{chunk: chunk}
	c.rewriter.rewrite(&s, chunk)
	return s.result()
}

func (c *Call) upgraded() bool { return c.socket != nil && c.socket.upgraded }

// RequestComplete reports whether the JSON of the request has closed.
func (c *Call) RequestComplete() bool { return c.kind == Work && c.prompt.complete }

// Expected returns the usage to reserve: the estimated input, and the maximum that the request states as the output. It is
// zero unless the request is Work and has a body for a model.
func (c *Call) Expected() request.Usage {
	if c.kind != Work || c.prompt.size == 0 || c.onlyStores() {
		return request.Usage{}
	}
	return request.Usage{Input: c.prompt.input(c.model()), Output: c.expectedOutput(), Model: c.model()}
}

// BoundsOutput reports whether the request states a maximum for its output, or has no output.
func (c *Call) BoundsOutput() bool {
	return c.Expected().Output == 0 || c.prompt.stated.isBounded()
}

// onlyStores reports whether the body has shown that a request of the kind Work has nothing for a model.
func (c *Call) onlyStores() bool { return c.target != "" && c.prompt.onlyMetadata() }

func (c *Call) expectedOutput() int64 {
	if c.noOutput || c.prompt.size == 0 {
		return 0
	}
	return c.prompt.output()
}

// model returns the model that the request names. A client that can remove the real one from the response is not believed,
// nor is one that asks a deployment of another name.
func (c *Call) model() string {
	if c.prompt.selectsFields || c.deployment != "" && !strings.EqualFold(c.deployment, c.prompt.model) {
		return c.pathModel
	}
	return cmp.Or(c.pathModel, c.prompt.model)
}

// SetFormModel notes the model that a request names in a form. The Call itself reads only JSON.
func (c *Call) SetFormModel(name string) {
	if c.prompt.notJSON && c.prompt.model == "" && len(name) <= jsonscan.MaxText {
		c.prompt.model = strings.Clone(name)
	}
}

// RequestedModel returns the model or the deployment that the client has named so far, or "".
func (c *Call) RequestedModel() string {
	if c.upgraded() {
		return c.socket.model
	}
	return cmp.Or(c.model(), c.deployment)
}

// BeginResponse reads the headers of the response. If the body may change, the front end must remove Content-Length.
func (c *Call) BeginResponse(status int, headers request.Lookup) (changesBody bool) {
	if c.socket != nil && (status == 101 || c.connect && status/100 == 2) {
		c.socket.upgraded = true
		return true
	}
	c.socket = nil
	c.reply.begin(status, headers)
	if c.kind == Work && c.pathModel != "" {
		c.inHeaders = amazonHeaderUsage(headers)
	}
	c.body.answers.inHeaders = tgiHeaderCounts(headers)
	c.body.begin(headers, c.prompt.upload && !c.prompt.complete)
	if r := c.rewriter; r != nil && r.streams && !r.clientAsked && status/100 == 2 && c.body.syntax == undecided {
		c.filter = &filter{}
	}
	return c.filter != nil
}

// Response reads the next chunk of the response, and returns what to forward: the chunk itself, unless it has changed. With
// end, that includes everything that was held back.
func (c *Call) Response(chunk []byte, end bool) (out []byte, changed bool) {
	s := sink{chunk: chunk}
	if c.upgraded() {
		c.socket.response(&s, chunk)
		return s.result()
	}
	c.reply.write(chunk)
	c.body.size += int64(len(chunk))
	n := c.body.decide(chunk)
	if c.filter == nil || c.body.syntax != eventStream {
		c.body.write(chunk[n:])
		return chunk, false
	}
	s.write(chunk[:n])
	c.filter.pass(&s, &c.body, chunk[n:])
	if end {
		c.filter.release(&s)
	}
	return s.result()
}

// Holding reports whether a body would be damaged if the front end stopped passing it through the Call.
func (c *Call) Holding() bool {
	return c.rewriter != nil && c.prompt.size > 0 && !c.rewriter.done || c.filter != nil && len(c.filter.held) > 0
}

// Closed reports whether the budget of a Socket is used up. The front end then forwards nothing more from the client, and
// resets the stream at the next chunk.
func (c *Call) Closed() bool { return c.socket != nil && c.socket.closed }
