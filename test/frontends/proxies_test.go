package frontends_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	commonv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/test/frontends"
)

// These handlers call an enforcer as the docs tell proxies and applications to. make proxies runs the real proxies.

// rateLimitFilter acts as Envoy with config/proxies/envoy-in-flight.yaml.
func rateLimitFilter(t *testing.T, enforcer string, next http.Handler) http.Handler {
	t.Helper()
	conn, err := grpc.NewClient(enforcer, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		entries := []*commonv3.RateLimitDescriptor_Entry{
			{Key: "path", Value: r.RequestURI}, {Key: "user", Value: r.Header.Get("X-User")}, {Key: "request_id", Value: rand.Text()},
		}
		ask := func(returns bool) (*rlsv3.RateLimitResponse, error) {
			return rlsv3.NewRateLimitServiceClient(conn).ShouldRateLimit(context.WithoutCancel(r.Context()), &rlsv3.RateLimitRequest{
				Domain:      frontends.DescriptorDomain,
				Descriptors: []*commonv3.RateLimitDescriptor{{Entries: entries, HitsAddend: wrapperspb.UInt64(1), IsNegativeHits: returns}},
			})
		}
		if strings.HasSuffix(r.URL.Path, "/Slot") { // only this route has the second call
			defer func() { _, _ = ask(true) }() // a lost return fails the check
		}
		switch answer, err := ask(false); {
		case err != nil:
			w.WriteHeader(http.StatusBadGateway)
		case answer.GetOverallCode() == rlsv3.RateLimitResponse_OVER_LIMIT:
			w.WriteHeader(http.StatusTooManyRequests)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// forwardAuth acts as a proxy that appends its peer to X-Forwarded-For, and so is one more hop.
func forwardAuth(enforcer string, next http.Handler) http.Handler {
	ask := frontends.CallHTTP(enforcer)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := r.Header.Clone()
		header.Set("X-Forwarded-Uri", r.RequestURI)
		header.Add("X-Forwarded-For", r.RemoteAddr)
		switch status, err := ask(r.Context(), fmt.Sprintf("/v1/auth/%s?hops=%d", frontends.Domain, frontends.TrustedHops+1), header); {
		case err != nil:
			w.WriteHeader(http.StatusBadGateway)
		case status != http.StatusOK:
			w.WriteHeader(status)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

type object = map[string]any

// reserving acts as an application that reserves, renews and settles. It abandons the holds for CostPath, as after a crash.
func reserving(enforcer string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		headers := object{}
		for name := range r.Header {
			headers[name] = r.Header.Get(name)
		}
		body := object{"path": r.RequestURI, "cost": 1, "headers": headers}
		if r.URL.Path == frontends.CostPath {
			body["cost"] = frontends.Estimate
			body["timeout"] = "1s"
			body["keepEstimate"] = true
		}
		status, hold := post(enforcer, "/v1/reserve/"+frontends.Domain, body)
		if status != http.StatusOK {
			w.WriteHeader(status)
			return
		}
		if r.URL.Path != frontends.CostPath {
			defer post(enforcer, "/v1/settle/"+hold, object{"cost": 1})
			go renew(r.Context(), enforcer, hold)
		}
		next.ServeHTTP(w, r)
	})
}

func renew(ctx context.Context, enforcer, hold string) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
			post(enforcer, "/v1/renew/"+hold, object{"timeout": "3s"})
		}
	}
}

// post returns the status of a call, and the hold in its answer.
func post(enforcer, path string, body object) (status int, hold string) {
	text, _ := json.Marshal(body) // has only texts and numbers
	resp, err := http.Post("http://"+enforcer+path, "application/json", bytes.NewReader(text))
	if err != nil {
		return http.StatusBadGateway, ""
	}
	defer resp.Body.Close()
	var answer struct{ Hold string }
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		return http.StatusBadGateway, ""
	}
	return resp.StatusCode, answer.Hold
}
