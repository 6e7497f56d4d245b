package extproc

import (
	"crypto/tls"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestAFrozenProxyLosesItsSlots(t *testing.T) {
	for name, age := range map[string]time.Duration{"a new connection": time.Second, "an old connection": 2 * rls.DefaultMaxConnectionAge} {
		run(t, name, []policy.Limit{oneSlot}, func(s *stage) {
			s.open().send(post("/"))
			time.Sleep(age)
			s.stall(30 * time.Second)
			if s.AwaitedStreams() > 0 {
				s.Error("the enforcer still renews the slot")
			}
			time.Sleep(time.Second) // the client notices that its connection has ended
			s.expectStatus("another request", s.status(post("/")), 200)
		})
	}
}

func TestAStalledProxyKeepsItsSlots(t *testing.T) {
	run(t, "", []policy.Limit{oneSlot}, func(s *stage) {
		s.open().send(post("/"))
		for idle := range 2 * checkInterval / time.Second { // a stall may begin at any time between two pings
			time.Sleep(time.Minute + idle*time.Second)
			s.stall(19 * time.Second)
		}
		s.expectStatus("another request", s.status(post("/")), 429)
	})
}

func TestOnlyAProxyWithAnEnforcedSlotHasToAnswerPings(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "usage.total"), shadowSlot()}, func(s *stage) {
		one := s.open()
		one.send(post("/"))
		s.stall(2 * time.Minute)
		one.send(respond(false, ":status: 200", events))
	})
}

func TestAStalledProxyFindsAFrameBeforeItsPingTimesOut(t *testing.T) {
	run(t, "", []policy.Limit{daily(100, "")}, func(s *stage) {
		s.status(post("/"))
		s.stall(3 * time.Second)
		if s.pings.Load() == 0 {
			s.Error("the enforcer has sent no ping")
		}
	})
}

func TestAProxyWithoutTheRequiredTLSIsReported(t *testing.T) {
	for sent, want := range map[string]bool{"PRI * HTTP/2.0\r\n": true, "a port scan": false} {
		reported := false
		s := New(Options{Report: func(netip.Addr, string) { reported = true }})
		proxy, enforcer := net.Pipe()
		go func() { _, _ = proxy.Write([]byte(sent)) }()
		if _, _, err := s.Credentials(new(tls.Config)).ServerHandshake(enforcer); err == nil || reported != want {
			t.Errorf("%q has the error %v; reported: %v", sent, err, reported)
		}
	}
}
