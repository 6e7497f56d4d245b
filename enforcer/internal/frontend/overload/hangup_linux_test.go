package overload

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyACallThatHasWaitedIsGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		state  uint8
		waited uint32 // milliseconds
		want   bool
	}{
		"the caller still waits":                {unix.BPF_TCP_ESTABLISHED, 500, false},
		"it closes its sending side after each": {unix.BPF_TCP_CLOSE_WAIT, 1, false},
		"it has closed":                         {unix.BPF_TCP_CLOSE_WAIT, 250, true},
		"it has sent a reset":                   {unix.BPF_TCP_CLOSE, 250, true},
	} {
		if got := gaveUp(&unix.TCPInfo{State: c.state, Last_data_recv: c.waited}); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}
