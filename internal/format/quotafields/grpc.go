package quotafields

import (
	"net/http"
	"strings"
)

// GRPCCode returns the gRPC code for the HTTP status of a denial. Without one, clients read 429 as UNAVAILABLE, and retry.
func GRPCCode(status int) uint32 {
	const invalidArgument, permissionDenied, resourceExhausted, unavailable = 3, 7, 8, 14
	switch status {
	case http.StatusServiceUnavailable:
		return unavailable
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType:
		return invalidArgument
	case http.StatusForbidden:
		return permissionDenied
	}
	return resourceExhausted
}

// IsGRPC reports whether a content type is that of gRPC. That of gRPC-Web is not.
func IsGRPC(contentType string) bool {
	rest, found := strings.CutPrefix(contentType, "application/grpc")
	return found && (rest == "" || rest[0] == '+' || rest[0] == ';')
}
