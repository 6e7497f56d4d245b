package claims_test

import (
	"testing"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/request/claims"
)

func TestClaims(t *testing.T) {
	var metadata structpb.Struct
	if err := metadata.UnmarshalJSON([]byte(`{
		"failure": {"code": 3, "message": "expired"},
		"partners": {"iss": "https://b", "sub": "bob", "partner": "acme"},
		"a text": "sub",
		"login": {"iss": "https://a", "sub": "alice", "id": 12345678901234, "score": 0.5, "admin": false, "nothing": null,
			"aud": ["shop"], "groups": ["dev ops", "x,admin", 7], "realm": {"plan": {"name": "gold"}}, "https://a.example/plan": "free",
			"kubernetes": {"io": "other"}, "kubernetes.io": {"namespace": "shop", "pod": {"name": "web"}},
			"https://a.example/claims": {"x.y": {"id": 7}}}
	}`)); err != nil {
		t.Fatal(err)
	}
	tokens := claims.New(&metadata)
	for _, tc := range []struct{ issuer, name, want string }{
		{"", "sub", "alice"},
		{"https://b", "sub", "bob"},
		{"https://c", "sub", ""},
		{"https://a", "partner", ""},
		{"", "partner", "acme"},
		{"", "id", "12345678901234"},
		{"", "score", "0.5"},
		{"", "admin", "false"},
		{"", "nothing", ""},
		{"", "aud", "shop"},
		{"", "groups", "dev ops,x%2Cadmin,7"},
		{"", "realm", ""},
		{"", "realm.plan.name", "gold"},
		{"", "sub.name", ""},
		{"", "https://a.example/plan", "free"},
		{"", "kubernetes.io", ""},
		{"", "kubernetes.io.namespace", "shop"},
		{"", "kubernetes.io.pod.name", "web"},
		{"", "kubernetes.io.node", ""},
		{"", "https://a.example/claims.x.y.id", "7"},
	} {
		if got := tokens.Claim(tc.issuer, tc.name); got != tc.want {
			t.Errorf("claim %s of issuer %q is %q, want %q", tc.name, tc.issuer, got, tc.want)
		}
	}
	tokens.Reset(nil)
	if tokens.Claim("", "sub") != "" {
		t.Error("a request without tokens has the claims of the request before")
	}
}
