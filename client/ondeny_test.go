package client_test

import (
	"context"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
)

func TestAnInterceptorFollowsOnDeny(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startWith(t, enforcer.Options{}, `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: web, namespace: shop}
spec:
  domain: web
  limits:
  - {name: secret, key: [request.path], rate: {requests: 1, per: 1h}, overrides: [{key: ["*"], deny: true}], onDeny: {status: 403, quotaHeaders: Hide}}
`)
		intercept := connect(t, client.Options{Enforcer: e}).UnaryServerInterceptor("web")
		_, err := intercept(t.Context(), nil, &grpc.UnaryServerInfo{FullMethod: "/shop.Cart/Add"}, func(context.Context, any) (any, error) { return nil, nil })
		if s := status.Convert(err); s.Code() != codes.PermissionDenied || s.Message() != "the rate limit has no room for this request, and never will have" {
			t.Errorf("the interceptor returns %v", err)
		}
	})
}
