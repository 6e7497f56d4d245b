package main

import (
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/request"
)

// answered is a response with a status. It has reached its end unless it is cut.
type answered struct {
	fakeResponse
	status string
	cut    bool
}

func (a answered) headers() request.Lookup {
	return request.Values{":status": a.status, "content-type": "application/json"}
}
func (a answered) complete() bool { return !a.cut }

func TestHowAResponseHasEnded(t *testing.T) {
	const reset = "upstream_reset_before_response_started"
	for _, tc := range []struct {
		details                 string
		cut, aborted, neverSent bool
	}{
		{details: "via_upstream"},
		{details: "ext_authz_denied"},
		{details: "downstream_remote_disconnect", cut: true, aborted: true},
		{details: "response_timeout", aborted: true},
		{details: reset + "{connection_termination}", aborted: true},
		{details: reset + "{connection_timeout}", neverSent: true},
	} {
		got := new(watch).describe(answered{fakeResponse{reason: tc.details}, "503", tc.cut})
		if got.Status != 503 || got.Aborted != tc.aborted || got.NeverSent != tc.neverSent {
			t.Errorf("%s: %+v", tc.details, got)
		}
	}
}

func TestAClosedConnectionIsFreeOnlyRightAfterTheCall(t *testing.T) {
	const closed = "upstream_reset_before_response_started{connection_termination}"
	for _, tc := range []struct {
		details string
		after   time.Duration // in virtual time
		free    bool
	}{
		{details: closed, free: true},
		{details: closed, after: 1100 * time.Millisecond},
		{details: "upstream_reset_before_response_started{remote_reset}"},
		{details: "upstream_reset_after_response_started{connection_termination}"},
		{details: "response_timeout"},
	} {
		enforcertest.InMemory(t, func(t *testing.T) {
			p, s := newTestProcess(t)
			e := started(t, p, s)
			c := asked(s, &routeSettings{Domain: "models"}, "/chat")
			c.Request.Body = request.BodyAbsent
			admit(t, e, c)
			h := c.hold(e)
			time.Sleep(tc.after)
			r := answered{fakeResponse: fakeResponse{reason: tc.details}, status: "503"}
			h.download.BeginResponse(503, r.headers())
			if got := h.describe(r); got.NeverSent != tc.free || got.Aborted == tc.free {
				t.Errorf("%s after %v: %+v", tc.details, tc.after, got)
			}
			h.end(r)
		})
	}
}

// fakeAttributes has no filter state if state is empty.
type fakeAttributes struct{ route, state string }

func (a fakeAttributes) routeName() string                 { return a.route }
func (a fakeAttributes) filterState(string) (string, bool) { return a.state, a.state != "" }

func TestAttributes(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		e := started(t, p, s)
		describe := func(domain string, a fakeAttributes) *request.HTTP {
			c := asked(s, &routeSettings{Domain: domain}, "/")
			c.addAttributes(e, a)
			return c.Request.HTTP
		}
		all := fakeAttributes{"httproute/shop/cart/rule/0/match/0/*", `{"login": {"sub": "ann"}}`}
		if h := describe("models", all); h.JWT.Claim("", "sub") != "ann" || h.Route.Namespace != "shop" || h.Route.Name != "cart" {
			t.Errorf("the claims are %v, and the route is %+v", h.JWT, h.Route)
		}
		if h := describe("models", fakeAttributes{"plain", "-"}); h.JWT.Claim("", "sub") != "" || h.Route.Name != "plain" {
			t.Errorf("without a token the claims are %v, and the route is %+v", h.JWT, h.Route)
		}
		for reason, h := range map[string]*request.HTTP{"no limit reads": describe("shop", all), "Envoy lacks": describe("models", fakeAttributes{})} {
			if h.JWT != nil || h.Route != nil {
				t.Errorf("the request has what %s: %+v", reason, h)
			}
		}
	})
}

func TestACostReadsTheRequestAndTheUsageAfterARedirect(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		p, s := newTestProcess(t)
		e := started(t, p, s)
		models := &routeSettings{Domain: "models"}
		chat := func() *call {
			c := asked(s, models, "/chat")
			c.Request.Body = request.BodyAbsent
			return c
		}
		first := chat()
		admit(t, e, first)
		next := asked(s, nil, "/unlimited")
		next.follow(&redirected{held: first.hold(e)})
		admit(t, e, next)
		h := next.hold(e)
		r := answered{status: "200"}
		if !first.kept || next.kept {
			t.Error("the module must keep the first call, and only that one")
		}
		h.download.BeginResponse(200, r.headers())
		h.download.Response([]byte(`{"usage": {"prompt_tokens": 60, "completion_tokens": 40}}`), true)
		h.end(r)
		if left := admit(t, e, chat()); left != 699 {
			t.Errorf("%d tokens are left, want 1000 - 300, and 1 less for the next estimate", left)
		}
	})
}

func TestAllCookieHeadersCount(t *testing.T) {
	c := asked(&settings{}, nil, "/")
	c.addHeader("cookie", "id=random")
	c.addHeader("cookie", "id=real")
	if got := c.headers.Get("cookie"); got != "id=random; id=real" {
		t.Errorf("the cookies are %q", got)
	}
}
