package expression

import (
	"math"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/request"
)

// ofResponse returns a text of the response. Without a response it is "".
func (l Lookup) ofResponse(in *Input) string {
	r := in.Response
	if r == nil {
		in.tooEarly = true
		return ""
	}
	switch l.From {
	case ResponseHeader:
		return request.Find(r.Headers, l.Name)
	case ResponseTrailer:
		value := request.Find(r.Trailers, l.Name)
		if value == "" && strings.HasPrefix(l.Name, "grpc-") { // a gRPC response without messages has its trailers in the headers
			return request.Find(r.Headers, l.Name)
		}
		return value
	case UsageModel:
		return r.Usage.Model
	}
	return ""
}

// number returns the value of a numeric place. Without a response it is 0.
func (p Place) number(in *Input) int64 {
	if in.Response == nil {
		in.tooEarly = true
		return 0
	}
	switch u := &in.Response.Usage; p {
	case ResponseStatus:
		return int64(in.Response.Status)
	case UsageInput:
		return u.Input
	case UsageCachedInput:
		return u.CachedInput
	case UsageCacheWrite:
		return u.CacheWrite
	case UsageOutput:
		return u.Output
	default:
		var total int64
		for _, n := range [...]int64{u.Input, u.CachedInput, u.CacheWrite, u.Output} {
			total += min(max(0, n), math.MaxInt64-total)
		}
		return total - u.Overlap
	}
}
