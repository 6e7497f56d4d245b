package call

import (
	"net/http"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
)

// This file tells the owners of slots about requests that got no answer from the application. A queue takes them for a sign
// of overload, and a limit with keepAbandoned keeps their slots.

// remarkOfEnd returns the remark for a request that this node has followed. resp is nil if it is unknown.
func (h Holds) remarkOfEnd(resp *request.Response) hold.Remark {
	switch {
	case h.keepsAbandoned && (isUnanswered(resp) || isEnvoysTimeout(resp)) && !resp.NeverSent:
		return hold.Abandoned
	case h.waited && isUnanswered(resp):
		return hold.Unanswered
	}
	return 0
}

// remarkOf returns the remark for a caller's settlement. Only the owners know what its limits do with that.
func remarkOf(s *request.Settlement) hold.Remark {
	switch {
	case !isUnanswered(s.Response):
		return 0
	case s.Response.NeverSent:
		return hold.Unanswered
	}
	return hold.Abandoned
}

func isUnanswered(resp *request.Response) bool {
	return resp != nil && resp.Aborted && resp.Status == 0
}

// isEnvoysTimeout reports whether Envoy has stopped waiting for the application. If Envoy suppresses its headers, an
// application's own 504 looks the same.
func isEnvoysTimeout(resp *request.Response) bool {
	if resp == nil || request.Find(resp.Headers, "x-envoy-upstream-service-time") != "" {
		return false
	}
	return resp.Status == http.StatusGatewayTimeout || request.Find(resp.Headers, "grpc-message") == "upstream request timeout"
}

func (u *Update) setRemark(r hold.Remark) {
	for i := range u.owned {
		u.owned[i].ask.Remark = r
	}
}

// NoteRefusal says that the request was denied after all, or was never forwarded. So it does not count as abandoned.
// Call it just before End. x may be nil.
func (x *Exchange) NoteRefusal() {
	for ; x != nil; x = x.second {
		x.holds.keepsAbandoned = false
	}
}
