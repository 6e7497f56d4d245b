package assemble

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// global returns a policy with a Global limit.
func global(generation int64, key string) v1alpha1.RateLimitPolicy {
	p := resource("shop/p", generation, 0, "", key)
	p.Spec.Limits[0].Scope = v1alpha1.ScopeGlobal
	p.Spec.Limits[0].Rate.Per = "1h"
	return p
}

// only returns the document for an input with one policy, and the outcome of that policy.
func only(in Input, p v1alpha1.RateLimitPolicy) (d *policy.Document, o Outcome) {
	in.Policies = []v1alpha1.RateLimitPolicy{p}
	result := Document(in)
	for _, o = range result.Outcomes {
		d = result.Document
	}
	return d, o
}

func TestWithoutADatabaseAGlobalLimitStaysInForce(t *testing.T) {
	shared, o := only(Input{Pool: "eu", Database: true}, global(1, good))
	if !o.Accepted() || o.Apart != "" || shared.Policies[0].Limits[0].Scope != policy.ScopeGlobal {
		t.Errorf("with a database: %+v in %+v", o, shared)
	}
	for name, p := range map[string]v1alpha1.RateLimitPolicy{"valid": global(1, good), "last good version": resource("shop/p", 2, 0, "", wrong)} {
		d, o := only(Input{Pool: "eu", Previous: shared}, p)
		if d.Digest() != shared.Digest() || !strings.Contains(o.Apart, "count only the requests of this pool (per-client)") {
			t.Errorf("%s: %+v in %+v", name, o, d)
		}
	}
	if _, o := only(Input{}, resource("shop/p", 1, 0, "", good)); o.Apart != "" {
		t.Errorf("without a Global limit: %+v", o)
	}
}

func TestAGlobalLimitIgnoresTheDefaultLocal(t *testing.T) {
	for sharing, want := range map[v1alpha1.Sharing]string{v1alpha1.SharingLocal: "", v1alpha1.SharingExact: "Exact"} {
		d, o := only(Input{Defaults: &v1alpha1.LimitDefaults{Sharing: sharing}}, global(1, good))
		if !o.Accepted() || d.Policies[0].Limits[0].Sharing != want || strings.Contains(o.Message, "sharing") != (want != "") {
			t.Errorf("default %s: %+v in %+v", sharing, o, d)
		}
	}
}

func TestTheDefaultsOfScopeAndVisibilityChangeNoDigest(t *testing.T) {
	p := resource("shop/p", 1, 0, "", good)
	before := document(p)
	p.Spec.Limits[0].Scope = v1alpha1.ScopePool
	p.Spec.Limits[0].KeyVisibility = v1alpha1.KeyVisibilityHash
	if d, o := only(Input{}, p); !o.Accepted() || d.Digests().Policies[0] != before.Digests().Policies[0] {
		t.Errorf("with the default values: %+v in %+v", o, d)
	}
}
