// Package httpcheck decides requests over HTTP. In a check, the caller describes the request in
// JSON. With forward auth, a proxy forwards the header fields of the request.
package httpcheck

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/maxwait"
)

// Decider decides requests. It must be safe for concurrent use, and must not keep its arguments.
type Decider interface {
	Decide(req *request.Request, ans *request.Answer)
}

// Options configure a handler.
type Options struct {
	// Decider is required.
	Decider Decider

	// Holder keeps holds. It may be nil: then the handler knows no holds.
	Holder Holder

	// Balances returns the balances of the limits that apply to a request. A HoldError sets the status of
	// an error. It may be nil: then the handler knows no balances.
	Balances func(*request.Request) ([]request.Balance, error)

	// Authorizer decides who may make a call. By default all callers may.
	Authorizer Authorizer

	// Status returns the HTTP status of a denied check or reservation. The default is quotafields.Status.
	Status func(*request.Answer) int

	// OutlastsCaller reports whether the call with this context goes on although its caller has left. By default none does.
	OutlastsCaller func(context.Context) bool

	// Node is the name of this enforcer, which answers have in X-Sluice-Node.
	Node string

	// TrustedProxies are the networks whose X-Forwarded-* and X-Original-* fields are used. The
	// default is DefaultTrustedProxies, and any other peer whose call has hops of at least 1, or an appended path.
	TrustedProxies []netip.Prefix

	// TrustedHops is the number of proxies between a client and this enforcer. The client's
	// address is that many entries from the end of X-Forwarded-For. With 0, it is the last entry
	// that is not a trusted proxy, or the last of all if the call has an appended path and TrustedProxies is nil.
	TrustedHops int

	// Headers is the family of fields in which proxies describe a request. The default is both:
	// then a call in which they disagree is invalid.
	Headers Headers

	// Report is called with each problem in the data of a proxy, and with the address of the
	// proxy. It may be nil.
	Report func(p Problem, proxy netip.Addr)

	// Observe is called with the outcome ("admitted", "denied", "not_limited" or "invalid") and
	// the duration of each call, without the time that it has waited its turn. It may be nil.
	Observe func(outcome string, took time.Duration)
}

// Headers is the name of a family of fields in which a proxy describes a request.
type Headers string

// The families are X-Forwarded-Method, -Host, -Uri and -For, and X-Original-Method, -Host, -Uri
// and -Url.
const (
	XForwarded Headers = "x-forwarded"
	XOriginal  Headers = "x-original"
)

// Problem is the reason why the limits may not receive the client's real request. It is a label
// of a metric.
type Problem string

// The problems.
const (
	UntrustedProxy  Problem = "untrusted_proxy"  // outside TrustedProxies, so its fields are ignored
	NoPath          Problem = "no_path"          // it does not report the path
	NoClient        Problem = "no_client"        // it does not report the client's address
	HeadersDisagree Problem = "headers_disagree" // the two families describe different requests
)

// DefaultTrustedProxies are the loopback, link-local and private networks. In these, callers are
// normally proxies of the same cluster.
func DefaultTrustedProxies() []netip.Prefix {
	var all []netip.Prefix
	for _, p := range []string{
		"127.0.0.0/8", "::1/128", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16", "fc00::/7", "fe80::/10",
	} {
		all = append(all, netip.MustParsePrefix(p))
	}
	return all
}

type handler struct {
	options Options
	scratch sync.Pool

	// trustsAnyNetwork is set without a list of proxies, because pods may have global addresses. That gives a caller
	// nothing new: it can claim any address in a check.
	trustsAnyNetwork bool
}

// scratch is the working memory of one call.
type scratch struct {
	req  request.Request
	http request.HTTP
	ans  request.Answer

	headers fields          // of http
	query   canonical.Query // of http
	route   request.Route   // of http
	path    string          // after the domain, for forward auth; "" if the call has none
	denial  int             // status of a denial, for forward auth

	// For a reservation.
	timeout time.Duration
	hold    string

	status func(*request.Answer) int // Options.Status
	quota  quotafields.Writer
	fields []quotafields.Field // of the answer
	body   []byte
	keys   headerKeys
}

// New returns a handler for POST /v1/check/{domain}, /v1/auth/{domain}, /v1/auth/{domain}/{path...}
// and /v1/route/{kind}/{namespace}/{name}, and with a Holder for POST /v1/reserve/{domain},
// /v1/settle/{hold} and /v1/renew/{hold}. With Balances, it also answers POST /v1/balance/{domain}.
// GET /v1/openapi.json describes all routes of an enforcer.
func New(o Options) http.Handler {
	hasList := o.TrustedProxies != nil
	if !hasList {
		o.TrustedProxies = DefaultTrustedProxies()
	}
	if o.Status == nil {
		o.Status = quotafields.Status
	}
	if o.OutlastsCaller == nil {
		o.OutlastsCaller = func(context.Context) bool { return false }
	}
	if o.Authorizer == nil {
		o.Authorizer = trustAll{}
	}
	h := &handler{options: o, trustsAnyNetwork: !hasList}
	h.scratch.New = func() any { return &scratch{keys: headerKeys{}, status: o.Status} }
	return h
}

// ServeHTTP answers one call.
func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	began := time.Now()
	endpoint, domain, path := route(r.URL)
	valid := len(domain) <= request.MaxDomain
	if endpoint == check && r.Method == http.MethodPost && valid {
		h.serve(w, r, began, domain, path, readCheck, writeCheck)
		return
	}
	if h.options.Holder != nil && r.Method == http.MethodPost {
		switch {
		case endpoint == reserve && valid:
			h.serve(w, r, began, domain, path, readReserve, writeReserve)
			return
		case isHold(r.URL):
			h.hold(w, r)
			return
		}
	}
	if endpoint == balance && h.options.Balances != nil && r.Method == http.MethodPost && valid {
		h.balance(w, r, domain)
		return
	}
	ignoreBody(w, r)
	switch {
	case endpoint == none && r.URL.Path == openAPIPath:
		serveOpenAPI(w, r)
	case endpoint == none && !isHold(r.URL), endpoint == balance && h.options.Balances == nil:
		jsonhttp.Problem(w, http.StatusNotFound, h.knownPaths())
	case endpoint == routeAuth:
		h.serveRoute(w, r, began, path)
	case endpoint != auth && r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		jsonhttp.Problem(w, http.StatusMethodNotAllowed, "send POST with a JSON body")
	case !valid:
		jsonhttp.Problem(w, http.StatusBadRequest, fmt.Sprintf("the domain has %d characters: no policy has one of more than %d", len(domain), request.MaxDomain))
		h.observe("invalid", began)
	default:
		h.serve(w, r, began, domain, path, h.readAuth, writeAuth)
	}
}

// knownPaths returns the advice for a call of an unknown path.
func (h *handler) knownPaths() string {
	advice := "ask POST /v1/check/DOMAIN or /v1/auth/DOMAIN"
	if h.options.Holder != nil {
		advice += ", or POST /v1/reserve/DOMAIN for a hold"
	}
	if h.options.Balances != nil {
		advice += ", or POST /v1/balance/DOMAIN for a balance"
	}
	return advice + "; kubectl sluice needs the admin port instead"
}

// ignoreBody lets the server answer at once. Otherwise it would first wait for the announced
// body. Proxies such as nginx announce the client's body, and never send it.
func ignoreBody(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength != 0 && r.ProtoMajor == 1 {
		w.Header().Set("Connection", "close")
	}
}

// unawaitedPatience is the longest wait of a call that outlasts its caller. It must be decided before its context ends, which is a
// second after the caller has left.
const unawaitedPatience = 500 * limit.Millisecond

// serve reads a call, decides it and writes the answer.
func (h *handler) serve(
	w http.ResponseWriter, r *http.Request, began time.Time, domain, path string,
	read func(*http.Request, *scratch) error, write func(http.ResponseWriter, *scratch),
) {
	namespace, err := h.options.Authorizer.AuthorizeDomain(r, domain)
	if err != nil {
		refuse(w, err)
		return
	}
	s := h.scratch.Get().(*scratch)
	defer h.scratch.Put(s)
	s.http = request.HTTP{}
	s.path = path
	s.timeout = 0
	s.hold = ""
	s.req = request.Request{Domain: domain, Cost: 1, HTTP: &s.http, Caller: r.Context(), Descriptors: s.req.Descriptors[:0]}
	if deadline, ok := r.Context().Deadline(); ok {
		s.req.Patience = max(1, limit.Span(deadline.Sub(began)))
	}
	if err := read(r, s); err != nil {
		jsonhttp.Problem(w, jsonhttp.CodeOf(err), err.Error())
		h.observe("invalid", began)
		return
	}
	if h.options.OutlastsCaller(r.Context()) {
		s.req.Unawaited = true
		s.req.Patience = unawaitedPatience
	}
	if s.timeout == 0 {
		h.options.Decider.Decide(&s.req, &s.ans)
	} else if err := h.reserve(r.Context(), s, namespace); err != nil {
		jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
		h.observe("invalid", began)
		return
	}
	h.answer(w, r, s, write)
	h.observe(s.ans.Outcome.String(), began.Add(s.ans.Waited.Duration()))
}

// answer writes the answer to a decided request.
func (h *handler) answer(w http.ResponseWriter, r *http.Request, s *scratch, write func(http.ResponseWriter, *scratch)) {
	if s.ans.Outcome == request.Abandoned {
		writeAbandoned(w, r)
		return
	}
	if s.req.Unawaited && s.ans.Outcome == request.Admitted { // it may have passed without its owner, whatever onUnreachable says
		jsonhttp.Problem(w, http.StatusServiceUnavailable, errCallerLeft.Error())
		return
	}
	s.fields = s.fields[:0]
	if !s.ans.RefundRefused { // the fields would claim that the quota is used up
		s.fields = append(s.fields, s.quota.Of(&s.ans)...)
	}
	s.fields = append(s.fields, quotafields.Field{Name: "Cache-Control", Value: "no-store"}) // a proxy's cache must not repeat a decision
	if h.options.Node != "" {
		s.fields = append(s.fields, quotafields.Field{Name: "X-Sluice-Node", Value: h.options.Node})
	}
	if !s.ans.KnownDomain {
		s.fields = append(s.fields, quotafields.Field{Name: "X-Sluice-Domain", Value: "unknown"})
	}
	header := w.Header()
	values := make([]string, len(s.fields)) // Header.Set would allocate twice for each field
	for i, f := range s.fields {
		values[i] = f.Value
		header[s.keys.of(f.Name)] = values[i : i+1 : i+1]
	}
	write(w, s)
}

// writeAbandoned answers a request that was not decided.
func writeAbandoned(w http.ResponseWriter, r *http.Request) {
	if r.Context().Err() != nil {
		jsonhttp.Problem(w, http.StatusServiceUnavailable, errCallerLeft.Error())
		return
	}
	w.Header().Set("Retry-After", "1")
	jsonhttp.Problem(w, http.StatusServiceUnavailable, maxwait.StoppingMessage)
}

// errCallerLeft is for a caller that closed only its sending side. It still reads the answer, and must try again.
var errCallerLeft = errors.New("the caller closed the connection before the decision: keep it open until the answer")

// reserve decides the request in the scratch, and keeps its charges. If the caller has left, it returns the slots at once.
// Otherwise they would stay taken until their timeout.
func (h *handler) reserve(ctx context.Context, s *scratch, namespace string) error {
	hold, err := h.options.Holder.Reserve(&s.req, &s.ans, s.timeout)
	if hold != "" && h.options.OutlastsCaller(ctx) {
		h.options.Holder.Abandon(hold)
		return errCallerLeft
	}
	s.hold = h.options.Authorizer.Bind(hold, namespace)
	return err
}

func (h *handler) observe(outcome string, began time.Time) {
	if h.options.Observe != nil {
		h.options.Observe(outcome, time.Since(began))
	}
}

func (h *handler) report(p Problem, proxy netip.Addr) {
	if h.options.Report != nil {
		h.options.Report(p, proxy)
	}
}
