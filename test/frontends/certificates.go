package frontends

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"sync"

	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/testkit/certtest"
)

const serverName = "shop.example"

// panics is the certtest.T of a program. Making a certificate depends on no input.
type panics struct{}

func (panics) Helper()           {}
func (panics) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// authority signs the certificates that proxies trust.
var authority = sync.OnceValue(func() *certtest.Authority { return certtest.New(panics{}) })

// Service is a client with a certificate.
type Service struct {
	Principal string // "" if the certificate is forged
	TLS       *tls.Config
	Pair      certtest.Pair
}

// NewService returns a service account of the namespace shop. Like a sidecar, it resumes its TLS sessions.
func NewService(account string) *Service {
	principal := "spiffe://cluster.local/ns/shop/sa/" + account
	pair := authority().Issue(principal)
	config := authority().Client(serverName, pair)
	config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	return &Service{Principal: principal, TLS: config, Pair: pair}
}

// impostor returns a client whose certificate has the name of s, but comes from another CA.
func (s *Service) impostor() *Service {
	forged := certtest.New(panics{}).Issue(s.Principal).TLS(panics{})
	config := authority().Client(serverName)
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &forged, nil }
	return &Service{TLS: config}
}

type serviceKey struct{}

// ServiceOf returns the client of a probe's request. Its fields are empty if it has no certificate.
func ServiceOf(r *http.Request) Service {
	s, _ := r.Context().Value(serviceKey{}).(Service)
	return s
}

// RequireCertificates returns the transport socket of an Envoy listener that accepts only clients from NewService.
func RequireCertificates() map[string]any { return serverSocket(false) }

func serverSocket(acceptsInvalid bool) map[string]any {
	type object = map[string]any
	verification := "VERIFY_TRUST_CHAIN"
	if acceptsInvalid {
		verification = "ACCEPT_UNTRUSTED"
	}
	inline := func(pem []byte) object { return object{"inline_string": string(pem)} }
	own := authority().Issue(serverName)
	return object{"name": "tls", "typed_config": object{
		"@type":                                "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.DownstreamTlsContext",
		"require_client_certificate":           true,
		"disable_stateless_session_resumption": acceptsInvalid,
		"common_tls_context": object{
			"tls_certificates":   []object{{"certificate_chain": inline(own.Certificate), "private_key": inline(own.Key)}},
			"validation_context": object{"trusted_ca": inline(authority().PEM), "trust_chain_verification": verification},
		},
	}}
}

// AcceptCertificates lets an Envoy listener with one filter chain serve TLS beside plain text. That of a Gateway
// also accepts invalid certificates and resumes no sessions, as Envoy Gateway does with AllowInsecureFallback.
func AcceptCertificates(listener map[string]any, e *capability.FrontEnd) error {
	type object = map[string]any
	text, err := json.Marshal(listener["filter_chains"]) // harnesses use different types for the list
	if err != nil {
		return err
	}
	var chains []object
	if err := json.Unmarshal(text, &chains); err != nil {
		return err
	}
	secure := maps.Clone(chains[0])
	secure["filter_chain_match"] = object{"transport_protocol": "tls"}
	secure["transport_socket"] = serverSocket(e.Attaches)
	listener["filter_chains"] = append(chains, secure)
	listener["listener_filters"] = []object{{"name": "inspector", "typed_config": object{
		"@type": "type.googleapis.com/envoy.extensions.filters.listener.tls_inspector.v3.TlsInspector",
	}}}
	return nil
}
