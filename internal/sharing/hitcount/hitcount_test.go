package hitcount_test

import (
	"encoding/hex"
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/sharing/hitcount"
	sharing "github.com/sluice-dev/sluice/internal/sharing/pool"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// pool is three nodes in virtual time.
type pool struct {
	*sim.World
	nodes   [3]*hitcount.Node
	numbers [3]int32
	within  int // calls within their limit of 10
}

func newPool(seed uint64) *pool {
	p := &pool{World: sim.New(seed, limit.Instant(limit.Second)), numbers: [3]int32{1, 2, 3}}
	p.setLoss(0)
	p.boot(0, 1, 2)
	for i := range p.nodes {
		out := p.Outbox(fmt.Sprint(i))
		p.Every(p.Now(), 5*limit.Millisecond, func() bool { p.nodes[i].Tick(p.Now(), out); return true })
		p.Attach(fmt.Sprint(i), func(from string, frame []byte) {
			p.nodes[i].Receive(p.Now(), from, frame, out)
			p.nodes[i].Flush(p.Now(), out)
		})
	}
	return p
}

func (p *pool) setLoss(loss float64) {
	p.Link = func(string, string) sim.Link { return sim.Link{Loss: loss, Max: 2 * limit.Millisecond} }
}

func (p *pool) boot(nodes ...int) {
	for _, i := range nodes {
		p.nodes[i] = hitcount.New(1000)
		p.numbers[i] += 3
	}
	for i, n := range p.nodes {
		view := &sharing.View{Self: sharing.Member{Name: limit.NodeID(fmt.Sprint(i)), Owns: true, Reachable: true}}
		for _, j := range []int{(i + 1) % 3, (i + 2) % 3} {
			view.Peers = append(view.Peers, sharing.Member{Name: limit.NodeID(fmt.Sprint(j)), Number: p.numbers[j], Address: fmt.Sprint(j), Owns: true, Reachable: true})
		}
		slices.SortFunc(view.Peers, func(a, b sharing.Member) int { return int(a.Number - b.Number) })
		n.SetView(p.Now(), view)
	}
}

type patient struct{}

func (patient) Wake() {}

func idOf(client int) hitcount.ID {
	return hitcount.ID{Key: match.Hash(match.Seed{}, uint64(client), nil), Ends: uint64(60 + client%2)}
}

func (p *pool) call(node, client int, hits uint64) {
	n := p.nodes[node]
	c := &hitcount.Call{Hits: []hitcount.Hit{{ID: idOf(client), Hits: hits, Limit: 10}}, Waiter: patient{}}
	n.Begin(p.Now(), c)
	n.Flush(p.Now(), p.Outbox(fmt.Sprint(node)))
	p.At(p.Now().Add(hitcount.Patience), func() {
		n.Finish(c)
		if c.Hits[0].Total <= 10 {
			p.within++
		}
	})
}

func (p *pool) allHave(t *testing.T, client int, want uint64) {
	t.Helper()
	for i, n := range p.nodes {
		if got := n.Total(idOf(client)); got != want || !n.Status().Joined {
			t.Fatalf("node %d has %d for client %d, want %d", i, got, client, want)
		}
	}
}

func TestParallelCallsGetExactlyTheLimit(t *testing.T) {
	for seed := range 20 {
		p := newPool(uint64(seed))
		for range 100 {
			p.call(p.Rand().IntN(3), seed, 1)
			p.Run(limit.Millisecond / 10)
		}
		p.Run(limit.Second)
		if p.within != 10 {
			t.Errorf("seed %d: %d calls are within a limit of 10", seed, p.within)
		}
		p.allHave(t, seed, 100)
		p.Run(limit.Minute + limit.Second)
		p.allHave(t, seed, 0)
	}
}

func TestParallelHitsStopAtTheirCap(t *testing.T) {
	for seed := range 20 {
		p := newPool(uint64(seed))
		used := idOf(100 + seed)
		p.call(0, 100+seed, 7)
		p.Run(limit.Second)
		for i, n := range p.nodes {
			n.Begin(p.Now(), &hitcount.Call{Hits: []hitcount.Hit{{ID: idOf(seed), Hits: 3, Limit: 10, Cap: &used}}, Waiter: patient{}})
			n.Flush(p.Now(), p.Outbox(fmt.Sprint(i)))
		}
		p.Run(limit.Second)
		p.allHave(t, seed, 7)
	}
}

func TestOneNodeKeepsAllCounts(t *testing.T) {
	p := newPool(1)
	for client := range 900 {
		p.call(client%3, client, 7)
	}
	p.Run(limit.Second)
	p.setLoss(.2)
	p.boot(0, 1)
	p.Run(limit.Second)
	for client := range 900 {
		p.allHave(t, client, 7)
	}
}

func TestALimitHoldsWithoutTheOwner(t *testing.T) {
	p := newPool(1)
	p.Split([]string{"0", "1"}, []string{"2"})
	for i := range 30 {
		for client := range 20 {
			p.call(i%2, client, 1)
		}
		p.Run(20 * limit.Millisecond)
	}
	if _, _, late := p.nodes[0].Stats(); p.within != 200 || late == 0 {
		t.Errorf("%d calls of 20 clients are within a limit of 10, and %d had no answer", p.within, late)
	}
}

func TestAFloodResetsNoClientAtItsLimit(t *testing.T) {
	p := newPool(1)
	p.call(0, 0, 11)
	for client := range 5000 {
		p.call(0, 1+client, 1)
	}
	p.Run(limit.Second)
	p.allHave(t, 0, 11)
	if size, evicted, _ := p.nodes[0].Stats(); size != 1000 || evicted == 0 {
		t.Errorf("%d tallies, %d evicted", size, evicted)
	}
}

func TestFetchBacksOffFromASilentPeer(t *testing.T) {
	p := newPool(1)
	frames := 0
	p.Link = func(from, to string) sim.Link {
		if from == "1" && to == "0" {
			frames++
		}
		return sim.Link{Loss: 1}
	}
	p.Run(limit.Minute)
	if frames == 0 || frames > 120 {
		t.Errorf("a silent peer got %d frames in a minute, want 1 to 120", frames)
	}
	p.setLoss(0)
	p.Run(limit.Second)
	if !p.nodes[1].Status().Joined {
		t.Error("a second after its peers answer again, the node has not joined")
	}
}

type recorder struct{ frame string }

func (r *recorder) Send(to string, frame []byte) {
	if to == "1" {
		r.frame += hex.EncodeToString(frame)
	}
}

// Later releases must read and write the same bytes: an Add and a Fetch, and their answers.
const (
	id       = "00000000000000010000000000000002" + "3c"
	question = "8400000000" + "01" + id + "050209" + "0400000000"
	answer   = "8400000000" + "02" + id + "070009" + "03" + id + "070000" + "0500003c01" + "0400000000"

	// The same Add with a cap of 6, and its Sum.
	cappedQuestion = "8400000000" + "03" + "00000000000000030000000000000004" + "3c" + "060001" + "01" + id + "050209"
	cappedAnswer   = "8400000000" + "02" + id + "060009" + "0400000000"
)

func TestTheBytesOnTheWire(t *testing.T) {
	for question, answer := range map[string]string{question: answer, cappedQuestion: cappedAnswer} {
		frame, _ := hex.DecodeString(question)
		n := newPool(1).nodes[0]
		out := &recorder{}
		err := n.Receive(0, "1", frame, nil)
		n.Flush(0, out)
		if out.frame != answer || err != nil {
			t.Errorf("the answer to %s is %s (%v)", question, out.frame, err)
		}
	}
}

func FuzzReceive(f *testing.F) {
	for _, text := range []string{question, answer, cappedQuestion} {
		frame, _ := hex.DecodeString(text)
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		p := newPool(1)
		p.call(0, 0, 3)
		p.Run(20 * limit.Millisecond)
		p.nodes[0].Receive(p.Now(), "1", frame[:min(len(frame), 1200)], nil)
		p.Run(20 * limit.Millisecond)
		if p.nodes[0].Total(idOf(0)) < 3 {
			t.Error("a frame has lowered a tally")
		}
	})
}
