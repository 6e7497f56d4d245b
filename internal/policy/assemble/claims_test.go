package assemble

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// renamed returns a policy whose limit continues that of the policy "old".
func renamed(name string, age int, domain, key string) v1alpha1.RateLimitPolicy {
	p := resource(name, 1, age, domain, key)
	p.Spec.Limits[0].Formerly = &v1alpha1.FormerName{Policy: "old"}
	return p
}

// withLimit adds a limit without a former name.
func withLimit(p v1alpha1.RateLimitPolicy, name string) v1alpha1.RateLimitPolicy {
	p = *p.DeepCopy()
	l := p.Spec.Limits[0]
	l.Name = name
	l.Formerly = nil
	p.Spec.Limits = append(p.Spec.Limits, l)
	return p
}

func TestOnlyOneLimitHasTheCountsOfAName(t *testing.T) {
	old := resource("shop/old", 1, 50, "api", good)
	twice := withLimit(resource("shop/new", 1, 1, "api", good), "second")
	twice.Spec.Limits[1].Formerly = &v1alpha1.FormerName{Limit: "per-client"}
	shadow := *old.DeepCopy()
	shadow.Spec.Limits[0].Mode = "Shadow"
	faster := *old.DeepCopy()
	faster.Spec.Limits[0].Rate.Requests *= 100
	for name, c := range map[string]struct {
		inForce, added   v1alpha1.RateLimitPolicy
		limits, rejected string // the limit with the counts of shop/old has a star
	}{
		"a rename":              {old, renamed("shop/new", 1, "api", good), "new/per-client*", "old Superseded"},
		"a second rename":       {renamed("shop/mid", 9, "api", good), renamed("shop/new", 1, "api", good), "new/per-client*", "mid Superseded"},
		"a revert":              {renamed("shop/new", 99, "api", good), old, "old/per-client*", "new Superseded"},
		"other limits stay":     {withLimit(old, "burst"), renamed("shop/new", 1, "api", good), "new/per-client* old/burst", "old Superseded"},
		"a rename with an edit": {old, renamed("shop/new", 1, "web", good), "new/per-client*", "old Superseded"},
		"a reused name":         {renamed("shop/new", 99, "web", good), old, "new/per-client*", "old CountsConflict"},
		"reused in one domain":  {renamed("shop/new", 99, "api", "request.host"), old, "new/per-client*", "old CountsConflict"},
		"reused in mode Shadow": {renamed("shop/new", 99, "api", good), shadow, "new/per-client*", "old CountsConflict"},
		"reused with more":      {renamed("shop/new", 99, "api", good), faster, "new/per-client*", "old CountsConflict"},
		"a copy":                {renamed("shop/mid", 9, "api", good), renamed("shop/new", 1, "web", good), "mid/per-client*", "new CountsConflict"},
		"an older claimant":     {old, renamed("shop/new", 99, "api", "request.host"), "old/per-client*", "new Superseded"},
		"a rename with a typo":  {old, renamed("shop/new", 1, "api", wrong), "old/per-client*", "new Invalid"},
		"within one policy":     {old, twice, "old/per-client*", "new Invalid"},
		"another namespace":     {old, renamed("bank/new", 1, "web", good), "new/per-client old/per-client*", ""},
	} {
		t.Run(name, func(t *testing.T) {
			oldID := policy.LimitID(&policy.Policy{Namespace: "shop", Name: "old"}, &policy.Limit{Name: "per-client"})
			in := Input{Pool: "default", Policies: []v1alpha1.RateLimitPolicy{c.inForce, c.added}, Previous: document(c.inForce)}
			for pass := range 2 {
				got := Document(in)
				in.Previous = got.Document
				snapshot, err := policy.Compile(got.Document)
				if err != nil {
					t.Fatal(err)
				}
				var limits, rejected []string
				for i := range snapshot.Meters {
					m := &snapshot.Meters[i]
					limits = append(limits, m.Quota.Policy+"/"+m.Quota.Limit+map[uint64]string{oldID: "*"}[m.Limit])
				}
				for name, o := range got.Outcomes {
					if !o.Accepted() {
						rejected = append(rejected, name.Name, o.Reason)
					}
				}
				if strings.Join(limits, " ") != c.limits || strings.Join(rejected, " ") != c.rejected {
					t.Errorf("pass %d: in force are %v, and rejected %v", pass, limits, rejected)
				}
			}
			in.Policies = in.Policies[:1]
			if Document(in).Document.Digests().Document != document(c.inForce).Digests().Document {
				t.Error("removing the second policy does not restore the first")
			}
		})
	}
}

func TestAnEditAfterARevertKeepsTheRenamedLimitInForce(t *testing.T) {
	reverted := resource("shop/old", 1, 50, "api", good)
	edited := resource("shop/old", 2, 50, "web", good)
	for want, policies := range map[string][]v1alpha1.RateLimitPolicy{
		"api": {edited, renamed("shop/new", 99, "api", good)},
		"web": {edited},
	} {
		in := Input{Pool: "default", Policies: policies, Previous: document(reverted)}
		for pass := range 2 {
			in.Previous = Document(in).Document
			if got := in.Previous.Policies; len(got) != 1 || got[0].Domain != want {
				t.Errorf("pass %d: in force are %+v, want one policy for the domain %s", pass, got, want)
			}
		}
	}
}
