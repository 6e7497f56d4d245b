package policy

import (
	"strings"
	"testing"
)

func TestErrorsInAWait(t *testing.T) {
	for want, change := range map[string]func(*Limit){
		"":                          func(*Limit) {},
		`wait.upTo: "61s"`:          func(l *Limit) { l.Wait.UpTo = "61s" },
		`wait.upTo: "Day"`:          func(l *Limit) { l.Wait.UpTo = "Day" },
		"wait.requests: 10001":      func(l *Limit) { l.Wait.Requests = 10_001 },
		"algorithm FixedWindow":     func(l *Limit) { l.Algorithm = FixedWindow },
		"algorithm FairShare":       func(l *Limit) { l.Algorithm = FairShare },
		"either waits or is banned": func(l *Limit) { l.Ban = "1m" },
		"waiting cannot slow it":    func(l *Limit) { l.Charge = Always },
		"work that is already done": func(l *Limit) { l.Cost = "response.status" },
		"belong to algorithm Fair":  func(l *Limit) { l.Overrides = []Override{{Key: []string{"a"}, Priority: PriorityLow}} },
		"use High, Normal or Low":   func(l *Limit) { l.Overrides = []Override{{Key: []string{"a"}, Priority: "low"}} },
		"add wait to the limit":     func(l *Limit) { l.Wait, l.Overrides = nil, []Override{{Key: []string{"a"}, Priority: PriorityLow}} },
	} {
		l := Limit{Name: "l", Key: []string{"request.path"}, Algorithm: TokenBucket, Rate: Rate{Requests: 1, Per: "1s"}, Wait: &Wait{UpTo: "60s"}}
		change(&l)
		err := CompilePolicy(&Policy{Namespace: "shop", Name: "web", Domain: "web", Limits: []Limit{l}})
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

// A shadow limit has the field too, so that its mode can change without another edit.
func TestOnlyAnEnforcedLimitHasAQueue(t *testing.T) {
	for mode, want := range map[string]int{Enforce: 1, Shadow: 0} {
		l := Limit{Name: "l", Mode: mode, Algorithm: TokenBucket, Rate: Rate{Requests: 1, Per: "1s"}, Wait: &Wait{UpTo: "1s"}}
		d := New("default", []Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []Limit{l}}})
		if s, err := Compile(d); err != nil || len(s.Queues) != want || s.Meters[0].Waits != (want > 0) || d.Version != 10 {
			t.Errorf("%s: version %d, error %v", mode, d.Version, err)
		}
	}
}
