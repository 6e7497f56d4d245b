package extproc

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// These are the keys of the gRPC metadata that a hook sets in grpc_service.initial_metadata, or else in its authority.
const (
	gatewayKey      = "sluice-gateway"         // NAMESPACE/NAME
	domainKey       = "sluice-domain"          // for an Envoy without the Gateway API; it overrides the Gateway
	quotaHeadersKey = "sluice-quota-headers"   // always
	trustedHopsKey  = "sluice-trusted-hops"    // a number
	maxWaitKey      = "sluice-max-wait"        // a duration
	timeoutKey      = "sluice-message-timeout" // the filter's message_timeout, which Envoy does not send itself
)

// hook is the configuration of an ext_proc filter, as far as it reaches the enforcer.
type hook struct {
	domain, gateway string // exactly one is set

	// quotaHeaders asks for the response headers of each limited request, to add the RateLimit headers.
	quotaHeaders bool

	// trustedHops is the number of proxies in front of Envoy that append to X-Forwarded-For.
	trustedHops int

	// maxWait is how long a request may wait its turn. The filter's message_timeout must cover it for each attempt.
	maxWait time.Duration

	// bodyTimeout is how long a chunk of a body may take until it is read. It is 0 if the filter declares no timeout.
	bodyTimeout time.Duration
}

// These are the fields of a filter that can have its settings.
const (
	metadataField  = "grpc_service.initial_metadata"
	authorityField = "grpc_service.envoy_grpc.authority"
)

var errNoDomain = fmt.Errorf("add %s with the domain of the policies, or %s with NAMESPACE/NAME of the Gateway", domainKey, gatewayKey)

// hookOf returns the hook that has opened a stream. All its settings come from one field. Its errors have a gRPC status.
func hookOf(ctx context.Context) (hook, error) {
	if !hasMetadata(ctx, gatewayKey) && !hasMetadata(ctx, domainKey) {
		return hookOfAuthority(ctx)
	}
	h, err := parseHook(func(key string) string { return lastValue(ctx, key) })
	return h, wrongField(metadataField, err)
}

func lastValue(ctx context.Context, key string) string {
	if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// wrongField gives an error a gRPC status, and names the field to correct. It returns nil for nil.
func wrongField(field string, err error) error {
	if err == nil {
		return nil
	}
	return status.Errorf(codes.InvalidArgument, "%s of the ext_proc filter: %v", field, err)
}

// parseHook returns the hook with some settings. The function get returns "" for a missing one.
func parseHook(get func(key string) string) (hook, error) {
	h := hook{domain: get(domainKey)}
	switch value := get(quotaHeadersKey); value {
	case "always":
		h.quotaHeaders = true
	case "":
	default:
		return hook{}, fmt.Errorf("%s is %.100q: write always, or remove it", quotaHeadersKey, value)
	}
	var err error
	if h.maxWait, err = maxwait.Parse(maxWaitKey, get(maxWaitKey)); err != nil {
		return hook{}, err
	}
	if value := get(timeoutKey); value != "" {
		timeout, err := time.ParseDuration(value)
		if err != nil || timeout <= 0 {
			return hook{}, fmt.Errorf("%s is %.100q: write the filter's message_timeout, such as 10s", timeoutKey, value)
		}
		h.bodyTimeout = bodyTimeoutFor(timeout)
	}
	if value := get(trustedHopsKey); value != "" {
		if h.trustedHops, err = strconv.Atoi(value); err != nil || h.trustedHops < 0 {
			return hook{}, fmt.Errorf("%s is %.100q: write the number of proxies in front of Envoy, such as 1", trustedHopsKey, value)
		}
	}
	if len(h.domain) > request.MaxDomain {
		return hook{}, fmt.Errorf("%s has %d bytes: use at most %d", domainKey, len(h.domain), request.MaxDomain)
	} else if h.domain != "" {
		return h, nil
	}
	h.gateway = get(gatewayKey)
	if h.gateway == "" {
		return hook{}, errNoDomain
	}
	namespace, name, _ := strings.Cut(h.gateway, "/")
	if namespace == "" || name == "" || strings.Contains(name, "/") || strings.Contains(h.gateway, ":") || len(h.gateway) > request.MaxDomain {
		return hook{}, fmt.Errorf("%s is %.100q: write NAMESPACE/NAME of the Gateway", gatewayKey, h.gateway)
	}
	return h, nil
}

// clientOf returns the address of the client behind some trusted proxies. An address with the port 0 is not that of a
// connection: Envoy is set up to read X-Forwarded-For itself, and has found the client.
func clientOf(m *message, hops int) string {
	if hops == 0 || strings.HasSuffix(m.source, ":0") {
		return m.source
	}
	client := m.source
	first := true
	peer, _ := canonical.Address(m.source)
	for _, h := range slices.Backward(m.headers) {
		for list := h.Value; h.Name == "x-forwarded-for" && list != "" && hops > 0; first = false {
			rest, entry, address, ok := canonical.CutForwarded(list)
			if !ok {
				return client
			}
			client = entry
			list = rest
			if !first || address != peer { // most Envoys append their peer
				hops--
			}
		}
	}
	return client
}
