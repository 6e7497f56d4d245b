package guest

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// withLimit returns a document with one limit, and the ID of that limit.
func withLimit(name string) (*policy.Document, uint64) {
	d := withDomain("web")
	p := &d.Policies[0]
	p.Limits = []policy.Limit{{Name: name}}
	return d, policy.LimitID(p, &p.Limits[0])
}

// keptDenials are the Denials of a test.
type keptDenials struct{ sums []denial.Sum }

func (*keptDenials) Forward(bool)              {}
func (k *keptDenials) Merge(sums []denial.Sum) { k.sums = append(k.sums, sums...) }

func (k *keptDenials) Take() (sums []denial.Sum) {
	sums = k.sums
	k.sums = nil
	return sums
}

func TestUsageAndDenialsCountOnceWhateverHappensToAQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		document, id := withLimit("all")
		var (
			g                   *Guest
			fault               string
			used, unavailable   int64
			hosts               = map[string]*Host{}
			listed, sampleCalls = "a", 0
			denied, logged      keptDenials
		)
		for _, name := range []string{"a", "b"} {
			hosts[name] = NewHost(HostOptions{
				Node: name, Log: slog.New(slog.DiscardHandler), Unavailable: func(calls int64) { unavailable += calls }, Denials: logged.Merge,
				Document: func() (*policy.Document, string) {
					if fault == "the host has no policies" {
						return nil, ""
					}
					return document, "digest"
				},
				Send: func(_ string, message []byte) error {
					if fault != "the answer is lost" {
						g.Receive(message)
					}
					return nil
				},
			})
		}
		g = NewGuest(Options{
			State:     func() report.Guest { return report.Guest{Node: "envoy"} },
			Enforcers: func() []string { return []string{listed} }, Log: slog.New(slog.DiscardHandler), Denials: &denied,
			Usage:   func() Usage { return Usage{Limits: map[uint64]LimitUsage{id: {Admitted: used}}, Unavailable: used} },
			Clients: func() []inspect.Share { sampleCalls++; return nil },
			Send: func(node string, message []byte) error {
				if fault == "the question cannot be sent" {
					return errors.New("refused")
				}
				hosts[node].Receive(message)
				return nil
			},
		}, "")
		ask := func() {
			used++
			denied.Merge([]denial.Sum{{Count: 1}})
			g.ask(t.Context(), func(*policy.Document, error) {})
		}
		for _, f := range []string{"", "the answer is lost", "the question cannot be sent", "the host has no policies"} {
			fault = f
			ask()
			fault = ""
			listed = map[string]string{"a": "b", "b": "a"}[listed]
			for range 3 {
				ask()
			}
			if got := hosts["a"].Usage()[id].Admitted + hosts["b"].Usage()[id].Admitted; got != used || unavailable != used {
				t.Fatalf("after %q the hosts count %d tokens and %d calls, want %d", f, got, unavailable, used)
			}
			if got := int64(len(logged.sums)); got != used {
				t.Fatalf("after %q the hosts have %d denials, want %d", f, got, used)
			}
		}
		if sampleCalls > 0 {
			t.Error("the guest samples clients although no host has asked for them")
		}
	})
}

func TestABacklogIsSentInBoundedParts(t *testing.T) {
	var totals Usage
	for id := range uint64(maxLimits + 1) {
		totals.addLimit(id, LimitUsage{Limited: 1})
	}
	var b backlog
	for _, want := range []int{maxLimits, 1, 0} {
		if got := len(b.take(func() Usage { return totals }).Limits); got != want {
			t.Errorf("a question has %d limits, want %d", got, want)
		}
	}
}

func TestAHostBoundsWhatGuestsReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		document, id := withLimit("all")
		h := NewHost(HostOptions{Document: func() (*policy.Document, string) { return document, document.Digest() }})
		h.answer(&question{
			Usage:   Usage{Limits: map[uint64]LimitUsage{id: {Admitted: 3, Limited: -1}, id + 1: {Admitted: 1}}},
			Clients: make([]inspect.Share, maxClients+1),
		})
		u := h.Usage()
		n := len(h.Clients())
		if len(u) != 1 || u[id] != (LimitUsage{Admitted: 3}) || n != maxClients {
			t.Errorf("the host keeps %v and %d clients", u, n)
		}
		time.Sleep(sampleTime + time.Second)
		if n := len(h.guests); h.answer(&question{Guest: report.Guest{Node: "other"}}).Sample || len(h.guests) != n {
			t.Errorf("the host still asks for samples, or keeps the silent guest: %d guests", len(h.guests))
		}
		document, _ = withLimit("renamed")
		h.answer(&question{})
		if h.Usage()[id] != (LimitUsage{}) {
			t.Error("the host keeps the usage of a deleted limit")
		}
	})
}
