package policy

import (
	"strings"
	"testing"
)

func TestErrorsInAWait(t *testing.T) {
	for want, change := range map[string]func(*Limit){
		"":                      func(*Limit) {},
		`wait.upTo: "61s"`:      func(l *Limit) { l.Wait.UpTo = "61s" },
		`wait.upTo: "Day"`:      func(l *Limit) { l.Wait.UpTo = "Day" },
		"wait.requests: 10001":  func(l *Limit) { l.Wait.Requests = 10_001 },
		"algorithm FixedWindow": func(l *Limit) { l.Algorithm = FixedWindow },
		"FairShare with wait": func(l *Limit) {
			l.Algorithm = FairShare
			l.Wait = nil
			l.OnUnreachable = "Deny"
		},
		"either waits or is banned": func(l *Limit) { l.Ban = "1m" },
		"waiting cannot slow it":    func(l *Limit) { l.Charge = Always },
		"or remove reserved":        func(l *Limit) { l.Overrides = []Override{{Key: []string{"a"}, Minimum: 1, Reserved: true}} },
		"add burst": func(l *Limit) {
			l.Algorithm = FairShare
			l.Cost = "response.status"
		},
		"only a shared rate":       func(l *Limit) { l.Cost = "response.status" },
		"belong to algorithm Fair": func(l *Limit) { l.Overrides = []Override{{Key: []string{"a"}, Priority: PriorityLow}} },
		"use High, Normal or Low":  func(l *Limit) { l.Overrides = []Override{{Key: []string{"a"}, Priority: "low"}} },
		"add wait to the limit": func(l *Limit) {
			l.Wait = nil
			l.Overrides = []Override{{Key: []string{"a"}, Priority: PriorityLow}}
		},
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
		if s, err := Compile(d); err != nil || len(s.Queues) != want || s.Meters[0].Waits != (want > 0) {
			t.Errorf("%s: version %d, error %v", mode, d.Version, err)
		}
	}
}

// The counts of a FairShare without a queue are prices. As tokens, they would overdraw the bucket for years.
func TestAQueueGivesASharedRateOtherCounters(t *testing.T) {
	p := &Policy{Namespace: "shop", Name: "web"}
	priced := Limit{Name: "l", Algorithm: FairShare, Rate: Rate{Requests: 1, Per: "1s"}}
	queued := priced
	queued.Wait = &Wait{UpTo: "1s"}
	shadow := queued
	shadow.Mode = Shadow
	if LimitID(p, &queued) == LimitID(p, &priced) || LimitID(p, &shadow) != LimitID(p, &priced) {
		t.Errorf("the IDs are %x without wait, %x with it, and %x in mode Shadow", LimitID(p, &priced), LimitID(p, &queued), LimitID(p, &shadow))
	}
}

// The queue enlarges the bucket, but the limit must keep its kind of counter when it leaves mode Shadow.
func TestAShadowsQueueGivesItNoRecords(t *testing.T) {
	l := Limit{Name: "l", Mode: Shadow, Algorithm: TokenBucket, Rate: Rate{Requests: 60, Per: "1m"}, Wait: &Wait{UpTo: "30s"}}
	s, err := Compile(New("default", []Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []Limit{l}}}))
	if err != nil {
		t.Fatal(err)
	}
	if m := &s.Meters[0]; m.Params.Burst() != 90 || s.Records()[m.Limit].Kept {
		t.Errorf("the burst is %d, and the records are %+v", m.Params.Burst(), s.Records()[m.Limit])
	}
}
