package observe

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestSharesHaveTheOverrideThatARequestSelected(t *testing.T) {
	p := shopPolicy("web", "request.path", "")
	l := &p.Limits[0]
	l.Algorithm = policy.FairShare
	l.KeyVisibility = policy.KeyPlain
	l.Overrides = []policy.Override{
		{Key: []string{"/partner"}, Weight: 2},
		{When: []string{"request.method == 'PUT'"}, Weight: 5},
		{When: []string{"request.method == 'OPTIONS'"}, Unlimited: true},
	}
	o := observed(t, p)
	o.Shares() // starts the sample
	for _, r := range []request.HTTP{
		{Method: "GET", Path: "/free"},
		{Method: "GET", Path: "/partner"},
		{Method: "OPTIONS", Path: "/monitor"},
		{Method: "GET", Path: "/upgraded"},
		{Method: "PUT", Path: "/upgraded"},
	} {
		o.Recorder("http")(&request.Request{Domain: "web", Cost: 1, HTTP: &r}, new(request.Answer))
	}
	weights := map[string]int64{}
	for _, s := range o.Shares().Clients {
		weights[s.PlainKey[0]] = int64(s.Weight)
	}
	if diff := cmp.Diff(map[string]int64{"/free": 1, "/partner": 2, "/upgraded": 5}, weights); diff != "" {
		t.Errorf("weights (-want +got):\n%s", diff)
	}
}
