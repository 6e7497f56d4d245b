package membership_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/testkit/memnet"
)

func TestMessagesReachOneMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(t, 1)
		list := &listed{}
		list.set("10.0.0.1:7946", "10.0.0.2:7946", "10.0.0.3:7946")
		received := make(chan string, 3)
		receive := func(name string) func(*membership.Options) {
			return func(o *membership.Options) {
				o.Message = func(text []byte) { received <- name + " received " + string(text) }
			}
		}
		a := join(t, n, list, "a", "10.0.0.1:7946", receive("a"))
		b := join(t, n, list, "b", "10.0.0.2:7946", receive("b"))
		c := join(t, n, list, "c", "10.0.0.3:7946") // as in a release without messages
		awaitOthers(t, 10*time.Second, map[*peer]string{a: "b c of 3", b: "a c of 3", c: "a b of 3"})

		for _, to := range []string{"c", "b"} {
			if err := a.Send(to, []byte("hello")); err != nil {
				t.Fatalf("send to %s: %v", to, err)
			}
		}
		if got := <-received; got != "b received hello" {
			t.Error(got)
		}
		if err := a.Send("d", nil); err == nil {
			t.Error("a message to an unknown enforcer gives no error")
		}
		b.crash(t)
		if err := b.Send("a", nil); err == nil {
			t.Error("a stopped enforcer sends messages")
		}
	})
}
