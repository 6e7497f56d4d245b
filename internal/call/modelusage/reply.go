package modelusage

import (
	"bytes"

	"github.com/sluice-dev/sluice/internal/request"
)

// reply recognizes the errors that Envoy sends in place of a response. An ext_proc server gets no other sign of them.
type reply struct {
	fromUpstream bool
	keep         bool   // the status is that of a reset
	start        []byte // of the body
}

// maxReply is the number of bytes to keep. Envoy's text has the reason within the first 130.
const maxReply = 256

func (r *reply) begin(status int, headers request.Lookup) {
	r.fromUpstream = request.Find(headers, "x-envoy-upstream-service-time") != ""
	r.keep = !r.fromUpstream && (status == 502 || status == 503)
}

func (r *reply) write(p []byte) {
	if r.keep {
		r.start = append(r.start, p[:min(len(p), maxReply-len(r.start))]...)
	}
}

// gaveUp reports whether Envoy has answered itself, although the model may have worked. Aborted is the front end's view.
func (r *reply) gaveUp(status int, aborted bool) bool {
	switch {
	case r.fromUpstream:
		return false
	case status == 504 || status == 408 || status >= 500 && aborted:
		return true
	}
	reason, isReset := r.resetReason()
	for _, neverSent := range [...]string{"local connection failure", "remote connection failure", "connection failure", "connection timeout", "overflow"} {
		if bytes.HasPrefix(reason, []byte(neverSent)) {
			return false
		}
	}
	return isReset
}

// resetReason returns the text from Envoy's reason on, if the connection has failed before the headers of a response.
func (r *reply) resetReason() (reason []byte, isReset bool) {
	_, reason, _ = bytes.Cut(r.start, []byte("upstream connect error or disconnect/reset before headers."))
	_, reason, isReset = bytes.Cut(reason, []byte("reset reason: "))
	return reason, isReset
}

// Terminated reports whether the response is Envoy's report that the server has closed its connection without answering.
func (c *Call) Terminated() bool {
	reason, _ := c.reply.resetReason()
	return bytes.HasPrefix(reason, []byte("connection termination"))
}
