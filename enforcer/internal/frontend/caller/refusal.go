package caller

import (
	"errors"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
	"github.com/sluice-dev/sluice/internal/call"
)

// reason is a position in reasons, which are labels of a metric.
type reason int

const (
	noCredentials reason = iota
	invalidToken
	unverifiedToken
	forbidden
	publicAddress
)

var reasons = [...]string{"no_credentials", "invalid_token", "unverified_token", "forbidden", "public_address"}

// Refusal is the error for a call that is not allowed. Its text names neither the caller nor any
// namespace, because a proxy may pass it on to users.
type Refusal struct {
	reason reason
	status *status.Status
}

func newRefusal(r reason, code codes.Code, text string) *Refusal {
	return &Refusal{r, status.New(code, text)}
}

// Error says what to do.
func (r *Refusal) Error() string { return r.status.Message() }

// GRPCStatus lets gRPC send the refusal.
func (r *Refusal) GRPCStatus() *status.Status { return r.status }

// DeniesRequest reports whether Envoy must get the refusal as a denial of its request. After an error of gRPC, it would fail open.
func (r *Refusal) DeniesRequest() bool { return r.reason == publicAddress }

// HTTPStatus returns 401, 403, or 503 if the call should be repeated.
func (r *Refusal) HTTPStatus() int {
	switch r.status.Code() {
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.PermissionDenied:
		return http.StatusForbidden
	default:
		return http.StatusServiceUnavailable
	}
}

const (
	sendToken       = `send a ServiceAccount token with the audience "` + v1alpha1.CallerAudience + `" in the header ` + Header
	sendCertificate = "a client certificate whose name is in spec.callers of the EnforcerPool"
)

// The refusals are allocated once, because a wrong configuration causes one for each call.
var (
	errNoCredentials = newRefusal(noCredentials, codes.Unauthenticated, "the call to the rate limiter has no credentials: "+sendToken+", or "+sendCertificate)
	errNoVerifier    = newRefusal(invalidToken, codes.Unauthenticated, "this enforcer cannot verify tokens: start it with --kubeconfig, or send a client certificate whose name is in --callers")
	errInvalid       = newRefusal(invalidToken, codes.Unauthenticated, token.ErrInvalid.Error()+", or its pod or ServiceAccount is deleted: "+sendToken)
	errAudience      = newRefusal(invalidToken, codes.Unauthenticated, token.ErrAudience.Error()+": "+sendToken)
	errExpired       = newRefusal(invalidToken, codes.Unauthenticated, token.ErrExpired.Error()+": read its file again every minute, because the kubelet replaces it")
	errUnverified    = newRefusal(unverifiedToken, codes.Unavailable, token.ErrUnverified.Error()+", because its key is unknown: try again, or check that it is from this cluster")

	errUnbound = newRefusal(forbidden, codes.PermissionDenied, "no name of the client certificate is in spec.callers of the EnforcerPool: add one, or "+sendToken)
	errDomain  = newRefusal(forbidden, codes.PermissionDenied, "no policy in the caller's namespaces has this domain: correct the domain, "+
		"or bind the caller to the policy's namespace in spec.callers of the EnforcerPool")
	errRoute = newRefusal(forbidden, codes.PermissionDenied, "the Gateway or its route is not in the caller's namespaces: "+
		"bind the caller to the Gateway's namespace in spec.callers of the EnforcerPool, and add the Gateway to spec.gateways")
	errHold = newRefusal(forbidden, codes.PermissionDenied, "this hold is not from the caller's namespaces, or was reserved without credentials: "+
		"send the whole text of the hold, with the credentials of the reservation")
	errNoSeed = newRefusal(forbidden, codes.Unavailable, call.ErrNoAnswer.Error())

	errPublic = newRefusal(publicAddress, codes.PermissionDenied, "the call to the rate limiter comes from a public address: "+
		"if that is your proxy or application, add its network to the enforcer's --allowed-public-networks, or give it a client certificate")
)

// refusalOf returns the refusal for an error of token.Verifier.
func refusalOf(err error) *Refusal {
	switch {
	case errors.Is(err, token.ErrAudience):
		return errAudience
	case errors.Is(err, token.ErrExpired):
		return errExpired
	case errors.Is(err, token.ErrUnverified):
		return errUnverified
	}
	return errInvalid
}
