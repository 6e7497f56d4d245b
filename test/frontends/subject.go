package frontends

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// This file has what a harness needs to make a Subject.

// PairsDomain is the domain of the probes, and that of the files in config/proxies.
const PairsDomain = "shop"

// The HTTPRoutes of the probes, in the namespace shop.
const (
	CartRoute   = "probe-cart"
	OrdersRoute = "probe-orders"
)

const (
	listPath   = "/probe/cart/list"
	buyPath    = "/probe/cart/buy"
	ordersPath = "/probe/orders"
)

// Rule is a rule of an HTTPRoute.
type Rule struct {
	Route string
	Index int
	Name  string // may be empty
	Path  string
}

// EnvoyGatewayName returns the name that Envoy Gateway gives to the rule's route in Envoy.
func (r Rule) EnvoyGatewayName() string {
	return fmt.Sprintf("httproute/shop/%s/rule/%d/match/0/*", r.Route, r.Index)
}

// Rules has one rule for each path that the probes call.
var Rules = []Rule{
	{Route: CartRoute, Index: 0, Name: "list", Path: listPath},
	{Route: CartRoute, Index: 1, Name: "buy", Path: buyPath},
	{Route: OrdersRoute, Index: 0, Path: ordersPath},
}

// Sender sends a request as the client at its RemoteAddr, and returns the status.
type Sender func(*http.Request) (status int, err error)

// SendTo returns a Sender for a proxy. Each request has its own connection, from the loopback address of its client.
func SendTo(address string) Sender {
	return func(r *http.Request) (int, error) {
		from, err := net.ResolveTCPAddr("tcp", r.RemoteAddr)
		if err != nil {
			return 0, err
		}
		dialer := &net.Dialer{LocalAddr: from}
		transport := &http.Transport{DialContext: dialer.DialContext, DisableKeepAlives: true}
		r.URL.Host = address
		if config := ServiceOf(r).TLS; config != nil {
			transport.TLSClientConfig = config
			r.URL.Scheme = "https"
		}
		resp, err := transport.RoundTrip(r)
		if err != nil {
			return 0, err
		}
		return resp.StatusCode, resp.Body.Close()
	}
}

// WarningsAt returns a Subject.Warnings that reads /v1/state at the admin address of an enforcer.
func WarningsAt(admin string) func() (map[string]string, error) {
	return func() (map[string]string, error) {
		resp, err := http.Get("http://" + admin + "/v1/state")
		if err != nil {
			return nil, err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("/v1/state answers %s", resp.Status)
		}
		var state report.State
		if err := json.NewDecoder(resp.Body).Decode(&state); err != nil {
			return nil, fmt.Errorf("/v1/state: %w", err)
		}
		warnings := map[string]string{}
		for _, u := range state.Unsupplied {
			warnings[u.Policy] = u.Message
		}
		return warnings, nil
	}
}
