package modelusage

import (
	"github.com/sluice-dev/sluice/enforcer/policy"
	"github.com/sluice-dev/sluice/enforcer/request"
)

// Reader reads the usage of one response, for front ends that do not use Call yet.
type Reader struct{ body body }

// New returns a Reader for a response with these headers.
func New(_, contentType, contentEncoding string) *Reader {
	r := &Reader{}
	r.body.begin(request.Values{"content-type": contentType, "content-encoding": contentEncoding}, true)
	return r
}

// Write reads the next chunk of the body.
func (r *Reader) Write(chunk []byte) { r.body.write(chunk) }

// Usage returns what the body has reported so far.
func (r *Reader) Usage() request.Usage {
	b := r.body.plain()
	u := b.reported()
	u.Final = u.Seen && b.covers() && (b.ended || !b.stream)
	return u
}

// Rewrites reports whether the body of a request must pass through a Rewriter.
func Rewrites(format, method, path string) bool {
	return format == policy.OpenAI && method == "POST" && isCompletions(path)
}

// Rewriter asks a stream for its usage, for front ends that do not use Call yet.
type Rewriter struct{ rewriter }

// NewRewriter returns a Rewriter for one request.
func NewRewriter() *Rewriter { return &Rewriter{} }

// Append appends what replaces the next chunk of the body to out.
func (r *Rewriter) Append(out, chunk []byte) []byte {
	s := sink{chunk: chunk}
	r.rewrite(&s, chunk)
	chunk, _ = s.result()
	return append(out, chunk...)
}
