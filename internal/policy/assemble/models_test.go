package assemble

import (
	"strings"
	"testing"

	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// expectVersion checks that each part of a policy, which its function adds, needs enforcers of exactly one version.
func expectVersion(t *testing.T, version int, parts map[string]func(*v1alpha1.RateLimitPolicySpec)) {
	t.Helper()
	for part, add := range parts {
		p := resource("shop/p", 1, 0, "", good)
		add(&p.Spec)
		if _, o := only(Input{Oldest: Reader{MaxVersion: version}}, p); !o.Accepted() {
			t.Errorf("%s with new enforcers: %+v", part, o)
		}
		if _, o := only(Input{Oldest: Reader{MaxVersion: version - 1}}, p); o.Reason != v1alpha1.ReasonEnforcersTooOld || !strings.HasPrefix(o.Message, part+" needs") {
			t.Errorf("%s with old enforcers: %+v", part, o)
		}
	}
}

func TestPartsOfVersion11NeedNewEnforcers(t *testing.T) {
	expectVersion(t, 11, map[string]func(*v1alpha1.RateLimitPolicySpec){
		"onDeny": func(s *v1alpha1.RateLimitPolicySpec) { s.Limits[0].OnDeny = &v1alpha1.OnDeny{} },
		"request.json": func(s *v1alpha1.RateLimitPolicySpec) {
			s.Limits[0].Key = []v1alpha1.Expression{"request.json['model']"}
		},
		"spec.usage.format: Auto": func(s *v1alpha1.RateLimitPolicySpec) {
			s.Usage = &v1alpha1.UsageSource{Format: v1alpha1.UsageFormatAuto}
		},
	})
}

func TestTheDocumentHasOnDeny(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	p.Spec.Limits[0].OnDeny = &v1alpha1.OnDeny{Status: ptr.To[int32](402), Message: "Pay.", Format: v1alpha1.ErrorFormatOpenAI, QuotaHeaders: v1alpha1.QuotaHeadersHide}
	d, _ := only(Input{Oldest: Reader{MaxVersion: 11}}, p)
	if got := d.Policies[0].Limits[0].OnDeny; *got != (policy.OnDeny{Status: 402, Message: "Pay.", Format: policy.OpenAI, QuotaHeaders: policy.QuotaHide}) {
		t.Errorf("the document has %+v", got)
	}
}

func TestPartsOfVersion13NeedNewEnforcers(t *testing.T) {
	expectVersion(t, 13, map[string]func(*v1alpha1.RateLimitPolicySpec){
		"onDeny.format: JSONRPC": func(s *v1alpha1.RateLimitPolicySpec) {
			s.Limits[0].OnDeny = &v1alpha1.OnDeny{Format: v1alpha1.ErrorFormatJSONRPC}
		},
		"spec.usage.streamOptions: Unchanged": func(s *v1alpha1.RateLimitPolicySpec) {
			s.Usage = &v1alpha1.UsageSource{Format: v1alpha1.UsageFormatAuto, StreamOptions: v1alpha1.StreamOptionsUnchanged}
		},
	})
}

func TestAQueueForASharedRateNeedsNewEnforcers(t *testing.T) {
	expectVersion(t, 14, map[string]func(*v1alpha1.RateLimitPolicySpec){
		"wait with a rate of algorithm FairShare": func(s *v1alpha1.RateLimitPolicySpec) {
			l := &s.Limits[0]
			l.Algorithm = v1alpha1.AlgorithmFairShare
			l.Key = []v1alpha1.Expression{"request.path"}
			l.Wait = &v1alpha1.Wait{UpTo: "5s"}
		},
	})
}

func TestReservedSlotsAndQueuesForResponseCostsNeedNewEnforcers(t *testing.T) {
	queued := func(s *v1alpha1.RateLimitPolicySpec) *v1alpha1.Limit {
		l := &s.Limits[0]
		l.Algorithm = v1alpha1.AlgorithmFairShare
		l.Key = []v1alpha1.Expression{"request.path"}
		l.Wait = &v1alpha1.Wait{UpTo: "5s"}
		return l
	}
	expectVersion(t, 15, map[string]func(*v1alpha1.RateLimitPolicySpec){
		"wait with a cost from the response": func(s *v1alpha1.RateLimitPolicySpec) {
			l := queued(s)
			l.Cost = new(v1alpha1.Expression("response.status"))
			l.Burst = new(int64(1))
		},
		"overrides[].reserved": func(s *v1alpha1.RateLimitPolicySpec) {
			minimum := int64(1)
			l := queued(s)
			l.Rate = v1alpha1.Rate{}
			l.InFlight = &v1alpha1.InFlight{Requests: 4, Timeout: "1m"}
			l.Overrides = []v1alpha1.Override{{Key: []v1alpha1.KeyPattern{"/pay"}, Minimum: &minimum, Reserved: true}}
		},
	})
}
