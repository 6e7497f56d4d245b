package policy_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
)

func TestFaultsOfCredits(t *testing.T) {
	for want, change := range map[string]func(*policy.Limit){
		"": func(*policy.Limit) {},
		"limits[0].credits.bought: credits need the sum":     func(l *policy.Limit) { l.Credits.Bought = "" },
		"limits[0].credits.bought":                           func(l *policy.Limit) { l.Credits.Bought = "row['bought']" },
		"limits[0].credits: credits pay when a quota":        func(l *policy.Limit) { l.Rate.Per = "1m" },
		"use algorithm FixedWindow":                          func(l *policy.Limit) { l.Algorithm = policy.TokenBucket; l.Rate.Per = "24h" },
		"limits[0].credits: credits need one count":          func(l *policy.Limit) { l.Sharing = "Local" },
		"remove ban or credits":                              func(l *policy.Limit) { l.Ban = "1h" },
		"remove scope Global":                                func(l *policy.Limit) { l.Scope = policy.ScopeGlobal },
		"write refunds: Deny":                                func(l *policy.Limit) { l.Refunds = "" },
		"clients must not choose their key":                  func(l *policy.Limit) { l.Key = []string{"row['org']", "source.address"} },
		"limits[0].credits.pack: each new value refills":     func(l *policy.Limit) { l.Credits.Pack = "request.path" },
		"limits[0].credits.pack: the pack is a further part": func(l *policy.Limit) { l.Key = []string{"row['a']", "row['b']", "row['c']", "row['d']"} },
	} {
		l := policy.Limit{
			Name: "quota", Key: []string{"row['org']"}, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Month"},
			Sharing: "Exact", Refunds: policy.RefundsDeny, Credits: &policy.Credits{Bought: "int(row['bought'])", Pack: "row['pack']"},
		}
		change(&l)
		_, err := policy.Compile(&policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{
			Namespace: "shop", Name: "web", Domain: "web", Table: &policy.Table{Name: "customers", Key: "jwt['sub']"}, Limits: []policy.Limit{l},
		}}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}
