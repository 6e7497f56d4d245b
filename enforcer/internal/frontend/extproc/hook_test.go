package extproc

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

func TestTheClientBehindTrustedHops(t *testing.T) {
	const peer = "10.0.0.1:4711"
	for _, c := range []struct {
		source, forwarded string // a semicolon begins another header
		hops              int
		want              string
	}{
		{peer, "203.0.113.9,10.0.0.1", 0, peer},
		{peer, "192.0.2.1,203.0.113.9,10.0.0.1", 1, "203.0.113.9"},
		{peer, "192.0.2.1,203.0.113.9", 1, "203.0.113.9"}, // this Envoy does not append
		{peer, "192.0.2.1;203.0.113.9;10.0.0.2,10.0.0.1", 2, "203.0.113.9"},
		{peer, "203.0.113.9,10.0.0.1", 2, "203.0.113.9"},
		{peer, "192.0.2.1,unknown,10.0.0.1", 2, "10.0.0.1"},
		{peer, "", 1, peer},
		{"203.0.113.9:0", "192.0.2.1,203.0.113.9", 1, "203.0.113.9:0"},
	} {
		m := &message{source: c.source}
		for value := range strings.SplitSeq(c.forwarded, ";") {
			m.headers = append(m.headers, canonical.Header{Name: "x-forwarded-for", Value: value}, canonical.Header{Name: "x-real-ip", Value: "192.0.2.2"})
		}
		if got := clientOf(m, c.hops); got != c.want {
			t.Errorf("%+v: the client is %s", c, got)
		}
	}
}
