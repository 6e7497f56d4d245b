package extproc

import (
	"slices"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/claims"
)

func TestARequestWithoutAResponseCostTakesOneMessage(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "")}, func(s *stage) {
		one := s.open()
		r := one.send(withAttributes(post("/a/../log%69n?user=ann"), map[string]any{"source.address": "[::ffff:192.0.2.7]:4711"}))
		if r.GetRequestHeaders() == nil || r.GetModeOverride() != nil {
			s.Errorf("the answer is %v", r)
		}
		one.expectEnd()
		if h := s.decided; h.Method != "POST" || h.Host != "shop.example" || h.Path != "/login" || h.Source != "192.0.2.7" || h.Query.Get("user") != "ann" {
			s.Errorf("the request is %+v", h)
		}
	})
}

func TestDenials(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "", "request.headers['x-user']")}, func(s *stage) {
		const ann = "x-user: \xff is no UTF-8"
		s.status(post("/", ann))
		r := s.open().send(post("/", ann)).GetImmediateResponse()
		headers := strings.Join(linesOf(r.GetHeaders()), "\n")
		for _, want := range []string{`RateLimit: "web/limit-0";a=0`, "RateLimit-Policy: ", "Retry-After: ", "Content-Type: application/problem+json"} {
			if !strings.Contains(headers, want) {
				s.Errorf("the headers lack %s:\n%s", want, headers)
			}
		}
		if r.GetStatus().GetCode() != 429 || r.GetGrpcStatus() != nil || !strings.Contains(string(r.GetBody()), "quota-exceeded") {
			s.Errorf("the denial is %v", r)
		}
		for want, line := range map[codes.Code]string{codes.ResourceExhausted: ann, codes.InvalidArgument: "x-user: bob"} {
			r = s.open().send(post("/", "content-type: application/grpc+proto", ann, line)).GetImmediateResponse()
			if got := codes.Code(r.GetGrpcStatus().GetStatus()); got != want {
				s.Errorf("a gRPC client gets %v, want %v", got, want)
			}
		}
	})
	unavailable := &request.Answer{Outcome: request.Denied, Verdict: request.Verdict{Denied: true, Unavailable: true}}
	if r := denial(unavailable, 503, nil, "application/grpc").GetImmediateResponse(); codes.Code(r.GetGrpcStatus().GetStatus()) != codes.Unavailable {
		t.Errorf("a limit that cannot be checked gives %v", r)
	}
}

func TestADenialForGRPCWebIsAnAnswerWithTrailers(t *testing.T) {
	run(t, "", []policy.Limit{daily(1, "")}, func(s *stage) {
		s.open().send(post("/"))
		for contentType, want := range map[string]string{
			"application/grpc-web+proto": "grpc-status:8\r\ngrpc-message:",
			"application/grpc-web-text":  "cnBjLXN0YXR1czo4",                // the same in base64
			"application/grpc":           `key:"grpc-status" raw_value:"8"`, // after Envoy's filter grpc_web
		} {
			r := s.open().send(post("/", "content-type: "+contentType)).GetImmediateResponse()
			text := string(r.GetBody()) + strings.Join(strings.Fields(r.GetHeaders().String()), " ")
			if r.GetStatus().GetCode() != 200 || !strings.Contains(text, want) {
				s.Errorf("%s: the denial is %v", contentType, r)
			}
		}
	})
}

func TestYourOwnEnvoyWithoutATokenHasNoClaims(t *testing.T) {
	run(t, "claims", []policy.Limit{daily(1, "", "jwt['sub']")}, func(s *stage) {
		one := s.open()
		one.send(post("/"))
		one.expectEnd()
		if s.decided.JWT != nil {
			s.Error("the request has claims, so the limit would get no warning")
		}
	})
}

func TestKeysFromClaimsAndCookies(t *testing.T) {
	as := func(subject string) *extprocv3.ProcessingRequest {
		m := post("/")
		tokens, _ := structpb.NewStruct(map[string]any{"provider": map[string]any{"iss": "issuer", "sub": subject}}) // has only texts
		m.MetadataContext = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{claims.Namespace: tokens}}
		return m
	}
	run(t, "claims", []policy.Limit{daily(1, "", "jwt['sub']")}, func(s *stage) {
		got := []int{s.status(as("ann")), s.status(post("/")), s.status(as("bob")), s.status(as("ann")), s.status(post("/"))}
		if want := []int{200, 200, 200, 429, 429}; !slices.Equal(got, want) {
			s.Errorf("got %v, want %v", got, want)
		}
	})
	run(t, "cookies", []policy.Limit{daily(1, "", "request.cookies['session']")}, func(s *stage) {
		s.status(post("/", "cookie: session=ann"))
		if got := s.status(post("/", "cookie: theme=dark", "cookie: session=ann")); got != 429 {
			s.Errorf("a cookie in a second line gets %d", got)
		}
	})
}

func TestAWrongHookIsRefusedAndReported(t *testing.T) {
	observing := post("/")
	observing.ObservabilityMode = true
	for name, c := range map[string]struct {
		metadata []string
		first    *extprocv3.ProcessingRequest
		want     string
	}{
		"no Gateway":         {[]string{"other", "value"}, post("/"), "add sluice-domain"},
		"no namespace":       {[]string{gatewayKey, "public"}, post("/"), "write NAMESPACE/NAME"},
		"a route in Gateway": {[]string{gatewayKey, "edge/public:httproute"}, post("/"), "write NAMESPACE/NAME"},
		"a long domain":      {[]string{domainKey, strings.Repeat("a", request.MaxDomain+1)}, post("/"), "use at most"},
		"an unknown option":  {[]string{domainKey, "web", quotaHeadersKey, "yes"}, post("/"), "write always"},
		"no request headers": {nil, respond(false), "request_header_mode: SEND"},
		"only observing":     {nil, observing, "remove observability_mode"},
	} {
		run(t, name, []policy.Limit{daily(1, "")}, func(s *stage) {
			one := s.open(c.metadata...)
			_ = one.Send(c.first) // Recv returns the error
			_, err := one.Recv()
			if status.Code(err) != codes.InvalidArgument || len(s.corrections) != 1 || !strings.Contains(s.corrections[0], c.want) {
				s.Errorf("the error is %v, and the report %q", err, s.corrections)
			}
			s.expectUsed(0)
		})
	}
}

func TestQuotaHeadersOnRequest(t *testing.T) {
	run(t, "", []policy.Limit{daily(10, "")}, func(s *stage) {
		one := s.open(domainKey, "web", quotaHeadersKey, "always")
		if got := parts(one.send(post("/"))); got != "headers" {
			s.Errorf("Envoy is asked for %q", got)
		}
		lines := linesOf(one.send(respond(false, ":status: 200")).GetResponseHeaders().GetResponse().GetHeaderMutation())
		if !slices.Contains(lines, "X-RateLimit-Remaining: 9") {
			s.Errorf("the response gets %q", lines)
		}
		one.expectEnd()
		if r := s.open(domainKey, "unlimited", quotaHeadersKey, "always").send(post("/")); r.GetModeOverride() != nil {
			s.Errorf("a request without a limit gets %v", r)
		}
	})
}
