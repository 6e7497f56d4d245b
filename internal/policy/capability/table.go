package capability

// The table. Don't change these values.
var (
	EnvoyGateway = &FrontEnd{
		Name:     "envoy-gateway",
		Title:    "Envoy Gateway",
		Attaches: true,
		Gives:    Request | Address | Route | Rule | Body | Response | Slots | NamedSlots | RawHeaders,
		Setup: map[Feature]string{
			Identity:      "let the Gateway verify client certificates, with Envoy Gateway 1.9 or newer",
			Claims:        "add a SecurityPolicy with `jwt`",
			WaitForTokens: setMaxWait,
			WaitForSlot:   setMaxWait,
		},
		ListClaims: []string{"scope", "scp"},
	}
	Istio = &FrontEnd{
		Name:     "istio",
		Title:    "Istio",
		Attaches: true,
		Gives:    Request | Address | Route | Rule | Body | Response | Slots | NamedSlots | RawHeaders,
		Setup: map[Feature]string{
			Identity:      "verify client certificates with `spec.tls.frontend` of the Gateway",
			Claims:        "add a RequestAuthentication",
			WaitForTokens: setMaxWait,
			WaitForSlot:   setMaxWait,
		},
		ListClaims: []string{"scope", "permission"},
	}
	TraefikGateway = &FrontEnd{
		Name:     "traefik-gateway",
		Title:    "Traefik's Gateway",
		Attaches: true,
		Gives:    Request | Address | Route,
		Setup:    map[Feature]string{WaitForTokens: setMaxWait},
		Skips:    BeyondForwardAuth,
	}
	ExtProc = &FrontEnd{
		Name:  "ext-proc",
		Title: "ext_proc",
		Gives: Request | Address | Body | Response | Slots | NamedSlots | RawHeaders,
		Setup: map[Feature]string{
			Identity:      "let Envoy verify client certificates, and send the attribute `connection.uri_san_peer_certificate`",
			Claims:        "let Envoy verify tokens before it asks Sluice",
			WaitForTokens: "set `sluice-max-wait` in the ext_proc filter",
			WaitForSlot:   "set `sluice-max-wait` in the ext_proc filter",
		},
	}
	Module = &FrontEnd{
		Name:  "module",
		Title: "the Envoy module",
		Gives: Request | Address | Route | Body | Response | Slots | NamedSlots | WaitForTokens | WaitForSlot | RawHeaders,
		Setup: map[Feature]string{
			Identity: "let Envoy verify client certificates, and add the filter `sluice-identity`",
			Claims:   "let Envoy verify tokens, and add the filter `sluice-claims`",
		},
	}
	RateLimitProtocol = &FrontEnd{
		Name:  "rate-limit-protocol",
		Title: "the rate limit protocol",
		Gives: Descriptors,
		Setup: map[Feature]string{NamedSlots: "return the slot with a second call"},
	}
	ForwardAuth = &FrontEnd{
		Name:  "forward-auth",
		Title: "forward auth",
		Gives: Request,
		Setup: map[Feature]string{
			Address:       "have the proxy send X-Forwarded-For",
			NamedSlots:    "let the application return the slot, with a check that costs -1",
			WaitForTokens: "add `?wait=` to the address of forward auth",
		},
	}
	HTTPAPI = &FrontEnd{
		Name:  "http-api",
		Title: "the HTTP API",
		Gives: Request | Descriptors | Address | RawHeaders,
		Setup: map[Feature]string{
			Identity:      "send `source.principal`",
			Route:         "send `route`",
			Rule:          "send `route`",
			Claims:        "send `jwt`",
			Body:          "send `json`",
			Response:      "reserve, and settle with the response",
			Slots:         "call `/v1/reserve`",
			NamedSlots:    "call `/v1/reserve`",
			WaitForTokens: "send the field `wait`",
			WaitForSlot:   "send the field `wait` to `/v1/reserve`",
		},
	}
	GoClient = &FrontEnd{
		Name:  "go-client",
		Title: "the Go client",
		Gives: Request | Address | RawHeaders,
		Setup: map[Feature]string{
			Descriptors:   "call `Allow` or `Reserve`",
			Response:      "use the middleware, or call `Reserve` and settle with the response",
			Slots:         "use the middleware or `Reserve`",
			NamedSlots:    "use the middleware or `Reserve`",
			WaitForTokens: "set `MaxWait` of the Go client",
			WaitForSlot:   "set `MaxWait` of the Go client",
		},
	}
)

const setMaxWait = "set `maxWait` of the Gateway in the EnforcerPool"

// BeyondForwardAuth has the features that need more than the start of a request, or more than its client has sent.
const BeyondForwardAuth = Identity | Claims | Body | Response | Slots | NamedSlots

// FrontEnds returns all front ends, in the order of the docs.
func FrontEnds() []*FrontEnd {
	return []*FrontEnd{EnvoyGateway, Istio, TraefikGateway, ExtProc, Module, RateLimitProtocol, ForwardAuth, HTTPAPI, GoClient}
}
