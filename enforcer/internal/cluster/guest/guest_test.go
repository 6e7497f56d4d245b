package guest

import (
	"bytes"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// pool connects one guest with enforcers, without a network.
type pool struct {
	guest *Guest
	names atomic.Pointer[[]string] // of the enforcers that the guest knows

	delay     time.Duration // of each answer
	answering sync.WaitGroup

	mu    sync.Mutex
	hosts map[string]*Host
	asked []string // the enforcer of each question, without repetitions
}

func newPool(names ...string) *pool {
	p := &pool{hosts: map[string]*Host{}}
	p.names.Store(&names)
	p.guest = NewGuest(Options{
		State:     func() report.Guest { return report.Guest{Node: "envoy", Version: "1"} },
		Usage:     func() Usage { return Usage{} },
		Enforcers: func() []string { return *p.names.Load() },
		Send: func(node string, message []byte) error {
			p.mu.Lock()
			defer p.mu.Unlock()
			if n := len(p.asked); n == 0 || p.asked[n-1] != node {
				p.asked = append(p.asked, node)
			}
			if h := p.hosts[node]; h != nil {
				p.answering.Go(func() { h.Receive(message) })
			}
			return nil
		},
		Log: slog.New(slog.DiscardHandler),
	}, "")
	return p
}

// add makes an enforcer answer. Document returns nil for one that has no policies for guests.
func (p *pool) add(name string, document func() (*policy.Document, string)) *Host {
	h := NewHost(HostOptions{
		Node: name, Document: document, Log: slog.New(slog.DiscardHandler),
		Send: func(_ string, message []byte) error {
			time.Sleep(p.delay)
			p.guest.Receive(message)
			return nil
		},
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hosts[name] = h
	return h
}

// run runs the guest until the test ends, and returns the domain of the newest policies.
func (p *pool) run(t *testing.T) (newest func() string) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var mu sync.Mutex
	domain := ""
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		p.guest.Run(ctx, func(d *policy.Document, err error) {
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				t.Errorf("unreadable policies: %v", err)
				return
			}
			domain = d.Policies[0].Domain
		})
	}()
	t.Cleanup(func() { stop(); <-ended; p.answering.Wait() })
	return func() string { mu.Lock(); defer mu.Unlock(); return domain }
}

func withDomain(domain string) *policy.Document {
	return &policy.Document{Version: policy.NewestVersion, Pool: "default", Policies: []policy.Policy{{Namespace: "shop", Name: "web", Domain: domain}}}
}

func TestAGuestFollowsItsHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("other-guest", "a")
		var document atomic.Pointer[policy.Document]
		document.Store(withDomain("first"))
		current := func() (*policy.Document, string) { d := document.Load(); return d, d.Digest() }
		p.add("other-guest", func() (*policy.Document, string) { return nil, "" })
		host := p.add("a", current)
		newest := p.run(t)
		time.Sleep(time.Second)
		if got := newest(); got != "first" {
			t.Fatalf("after a second: policies with domain %q", got)
		}
		document.Store(withDomain("second"))
		time.Sleep(askEvery + time.Millisecond)
		if got := newest(); got != "second" {
			t.Errorf("a second after a change: policies with domain %q", got)
		}
		if diff := cmp.Diff([]report.Guest{{Node: "envoy", Version: "1"}}, host.Guests(), cmpopts.IgnoreTypes(time.Time{})); diff != "" {
			t.Errorf("guests (-want +got):\n%s", diff)
		}

		// Another enforcer replaces the host.
		p.mu.Lock()
		delete(p.hosts, "a")
		p.mu.Unlock()
		p.add("b", func() (*policy.Document, string) { d := withDomain("third"); return d, d.Digest() })
		p.names.Store(&[]string{"other-guest", "b"})
		time.Sleep(askEvery + answerTimeout + time.Second)
		if got := newest(); got != "third" {
			t.Errorf("after the host has left: policies with domain %q", got)
		}
		time.Sleep(guestLife)
		if left := host.Guests(); len(left) > 0 {
			t.Errorf("the old host still has guests: %v", left)
		}
	})
}

func TestAGuestLeavesAHostThatDoesNotAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("silent")
		newest := p.run(t)
		time.Sleep(answerTimeout / 2)
		p.names.Store(&[]string{"silent", "a"})
		p.add("a", func() (*policy.Document, string) { d := withDomain("shop"); return d, d.Digest() })
		time.Sleep(20 * answerTimeout)
		if got := newest(); got != "shop" {
			t.Errorf("policies with domain %q, after asking %v", got, p.asked)
		}
	})
}

// Policies of megabytes take long to arrive over a slow network.
func TestAGuestTakesALateAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("a", "b")
		p.delay = 5 * answerTimeout
		for _, name := range *p.names.Load() {
			p.add(name, func() (*policy.Document, string) { d := withDomain("shop"); return d, d.Digest() })
		}
		newest := p.run(t)
		time.Sleep(2 * p.delay)
		if got := newest(); got != "shop" {
			t.Errorf("policies with domain %q, after asking %v", got, p.asked)
		}
	})
}

// An enforcer must ignore what it cannot read: a later release may send it.
func FuzzDecode(f *testing.F) {
	q := question{Guest: report.Guest{Node: "envoy", GossipKeys: []string{"a"}}, Received: "digest"}
	q.Names = &nameBatch{Number: 1, Names: []clientName{{Key: [2]uint64{1, 2}, Limit: plainLimit, Parts: [][]byte{{0xff}}}}}
	a := answer{Host: "a", Digest: "digest", policies: []byte("policies\n")}
	for _, seed := range [][]byte{nil, q.encode(), a.encode(), []byte("A{}"), []byte("Q"), []byte(`Q{"lastHeard": "0000-01-01T00:00:00+23:59"}`), {0x1f, 0x8b}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, message []byte) {
		q, a, err := decode(message)
		switch {
		case err != nil:
			if q != nil || a != nil {
				t.Fatal("a message and an error")
			}
		case q != nil:
			if q.Names != nil {
				q.Names.noteIn(newNames())
			}
			again, _, err := decode(q.encode())
			if err != nil || !cmp.Equal(q, again, cmpopts.EquateEmpty()) {
				t.Fatalf("%+v, and encoded again %+v, %v", q, again, err)
			}
		default:
			_, again, err := decode(a.encode())
			if err != nil || again.Host != a.Host || !bytes.Equal(again.policies, a.policies) {
				t.Fatalf("%+v, and encoded again %+v, %v", a, again, err)
			}
		}
	})
}
