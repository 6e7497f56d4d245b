package membership

import (
	"strings"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestAnEnforcerThatIsTooOldIsRefusedAndReportedOnce(t *testing.T) {
	d := &delegate{&Membership{}}
	announcing := func(revision uint8) *memberlist.Node {
		return &memberlist.Node{Name: "peer", Addr: []byte{10, 0, 0, 1}, Port: 7946, Meta: meta{revision: revision}.encode(0)}
	}
	for _, accepted := range []uint8{oldestRevision, revision + 1} {
		if err := d.NotifyAlive(announcing(accepted)); err != nil {
			t.Errorf("revision %d: %v", accepted, err)
		}
	}
	for _, refused := range []uint8{oldestRevision - 1, 0} {
		if d.NotifyAlive(announcing(refused)) == nil {
			t.Errorf("revision %d is accepted", refused)
		}
	}
	if got := d.m.reports; len(got) != 1 || !strings.Contains(got[0].Error(), `"peer" at 10.0.0.1:7946 is refused`) {
		t.Errorf("the reports are %v", got)
	}
}
