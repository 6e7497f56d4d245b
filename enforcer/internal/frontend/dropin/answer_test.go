package dropin_test

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin"
	"github.com/sluice-dev/sluice/internal/limit"
)

func TestAllRulesInQuotaMode(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{Quota: true})
	for _, step := range []string{"user=a: 1 0 429", "user=a user=b: 0 0 429", "user=a user=admin: 429", "user=a unknown: 0"} {
		checkStep(t, s, step)
	}
}

func TestMetadataOfTheQuotasThatAreLeft(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{Metadata: true})
	for _, want := range []string{
		`,"metadata":{"backend":{"name":"small","spare":true,"zone":"a"}}`, `,"metadata":{"backend":{"name":"large","spare":true}}`, "",
	} {
		answer, _ := s.ShouldRateLimit(t.Context(), callOf("model=small,cost=1 model=large"))
		got, _ := json.Marshal(answer.GetDynamicMetadata().AsMap())
		want = `{"descriptors":[{"entries":["model=small"],"hitsAddend":1},{"entries":["model=large"]}],"domain":"web"` + want + "}"
		if string(got) != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	answer, _ := s.ShouldRateLimit(t.Context(), callOf("plain=a"))
	if got := answer.GetDynamicMetadata().GetFields()["metadata"]; got != nil {
		t.Errorf("a call without a rule has the metadata %v", got)
	}
}

func TestHeadersDescribeTheClosestLimit(t *testing.T) {
	s := newService(t, new(limit.Instant), dropin.Options{Headers: []string{"L", "R", "T"}})
	for _, step := range [][2]string{{"user=a,path user=a", "L=2 R=1 T=3600 "}, {"user=bot-1 user=a,cost=2", "L=2 R=0 T=3600 "}, {"user=admin", ""}} {
		answer, _ := s.ShouldRateLimit(t.Context(), callOf(step[0]))
		got := ""
		for _, h := range answer.GetResponseHeadersToAdd() {
			got += fmt.Sprintf("%s=%s ", h.GetKey(), h.GetValue())
		}
		if got != step[1] {
			t.Errorf("%s has the headers %q, want %q", step[0], got, step[1])
		}
	}
}
