package counts

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// unsyncedFolder is a real folder that does not wait for the disk.
type unsyncedFolder struct{ folder }

func (d unsyncedFolder) open(name string) (file, error) {
	f, err := d.folder.open(name)
	if err == nil {
		f.(*boltFile).db.NoSync = true
	}
	return f, err
}

// 300 customers settle four holds a second, and a new visitor comes each second. Entries stay for up to 25 hours after the
// end of their day, so the file and the heap may grow for three days.
func TestAVolumeStopsGrowing(t *testing.T) {
	suite.Only(t, suite.Long)
	const growingDays = 3
	byPath := []string{"request.path"}
	p := newPool(t, policy.Limit{
		Name: "customers", When: []string{"request.method == 'POST'"}, Key: byPath,
		Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1e9, Per: "Month"},
	})
	p.others = []policy.Limit{{
		Name: "visitors", When: []string{"request.method == 'GET'"}, Key: byPath,
		Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1h"}, Burst: 1,
	}}
	p.maxKeys = 1_000_000
	watched := p.boot("a", unsyncedFolder{folder(t.TempDir())})
	p.boot("b", &MemoryDisk{})
	p.boot("c", &MemoryDisk{})
	p.step = limit.Second / 4
	random := rand.New(rand.NewPCG(1, 1))
	var mostFile, mostHeap int64
	for hour := range 24 * suite.Length(4, 7) {
		for range 3600 {
			p.serveForASecond(random)
		}
		file := watched.records.size()
		heap := memory.Live()
		if hour%6 == 0 {
			t.Logf("after %d hours: %d records, a file of %d KiB, and a heap of %d KiB", hour+1, watched.Engine.Records().Len(), file>>10, heap>>10)
		}
		if hour < 24*growingDays {
			mostFile = max(mostFile, file)
			mostHeap = max(mostHeap, heap)
		} else if file > mostFile || heap > mostHeap+mostHeap/20 {
			t.Fatalf("after %d hours, the file has grown from %d to %d bytes, and the heap from %d to %d", hour+1, mostFile, file, mostHeap, heap)
		}
	}
}

func (p *testPool) serveForASecond(random *rand.Rand) {
	anyEngine := func() *engine.Engine { return p.nodes[random.IntN(len(p.nodes))].Engine }
	var ans request.Answer
	anyEngine().Decide(p.now, &request.Request{Domain: "web", Cost: 1, HTTP: &request.HTTP{Method: "GET", Path: fmt.Sprint("/", random.Uint64())}}, &ans, nil)
	for range 4 {
		r := &engine.Reservation{Hold: hold.ID{Hi: random.Uint64(), Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
		req := &request.Request{Domain: "web", Cost: 50, HTTP: &request.HTTP{Method: "POST", Path: fmt.Sprint("/", random.IntN(300))}}
		if waits, err := anyEngine().Reserve(p.now, req, &ans, r, nil); waits || len(r.Tickets()) != 1 {
			p.t.Fatalf("a reservation ends with %v and the error %v", ans.Outcome, err)
		}
		p.run(p.step)
		anyEngine().SettleTicket(p.now, &r.Tickets()[0], 40, nil)
	}
}
