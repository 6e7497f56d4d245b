package client

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// codeOf returns the gRPC code for the status of a limit with onDeny. Enforcers give proxies the same codes.
func codeOf(status int32) codes.Code {
	switch status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		return codes.InvalidArgument
	case http.StatusForbidden:
		return codes.PermissionDenied
	case http.StatusServiceUnavailable:
		return codes.Unavailable
	}
	return codes.ResourceExhausted
}

// replacingQuota makes the fields of an answer replace the quota headers that next copies from a provider, if the answer asks for that.
func replacingQuota(next http.Handler, answer *limitsv1.HTTPAnswer) http.Handler {
	prefixes := answer.GetReplacedPrefixes()
	if len(prefixes) == 0 {
		return next
	}
	replace := func(header http.Header) {
		maps.DeleteFunc(header, func(name string, _ []string) bool {
			return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(strings.ToLower(name), prefix) })
		})
		for name, value := range answer.GetFields() {
			header.Set(name, value)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := &statusRecorder{ResponseWriter: w, client: context.Background(), response: new(Response), edit: replace}
		next.ServeHTTP(recorder, r)
		recorder.note(http.StatusOK)
	})
}
