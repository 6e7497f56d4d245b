package rls

import (
	"io"
	"net/http"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
)

// maxJSON is the size of the largest call in JSON, in bytes.
const maxJSON = 1 << 20

// ServeHTTP answers a call in JSON, as envoyproxy/ratelimit does at POST /json: with 200 or 429, or with
// 400 if anything is wrong. A call that is not allowed gets 401 or 403.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var (
		call   rlsv3.RateLimitRequest
		answer *rlsv3.RateLimitResponse
	)
	text, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxJSON))
	if err == nil {
		err = protojson.Unmarshal(text, &call)
	}
	if err == nil {
		answer, err = s.answerJSON(r, &call)
	}
	if err == nil {
		text, err = protojson.Marshal(answer)
	}
	if err != nil {
		writeError(w, status.Convert(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if answer.GetOverallCode() == rlsv3.RateLimitResponse_OVER_LIMIT {
		w.WriteHeader(http.StatusTooManyRequests)
	}
	_, _ = w.Write(text) // a caller that left needs no answer
}

func (s *Server) answerJSON(r *http.Request, call *rlsv3.RateLimitRequest) (*rlsv3.RateLimitResponse, error) {
	if s.options.Service != nil {
		return s.options.Service.ShouldRateLimit(r.Context(), call)
	}
	if a := s.options.Authorizer; a != nil {
		if _, err := a.AuthorizeDomain(r, call.GetDomain()); err != nil {
			return nil, err
		}
	}
	return s.decide(r.Context(), call, true)
}

func writeError(w http.ResponseWriter, s *status.Status) {
	code := http.StatusBadRequest
	switch s.Code() { //nolint:exhaustive // all other errors are in the call
	case codes.Unauthenticated:
		code = http.StatusUnauthorized
		w.Header().Set("WWW-Authenticate", "Sluice-Token")
	case codes.PermissionDenied:
		code = http.StatusForbidden
	case codes.Unavailable:
		code = http.StatusServiceUnavailable
	}
	http.Error(w, http.StatusText(code)+"\n"+s.Message(), code)
}
