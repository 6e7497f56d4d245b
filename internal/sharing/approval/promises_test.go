package approval

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/pool"
)

const ms = limit.Millisecond

// pair is a node and the owner of all its keys, with a limit of 5 an hour. The test carries their frames.
type pair struct {
	t           *testing.T
	now         limit.Instant
	node, owner *Node
	rule        *Rule // of the node
}

var alice = limit.Key{Hi: 1, Lo: 2}

func newPair(t *testing.T) *pair {
	nothing := func() {}
	p := &pair{t: t, now: limit.Instant(1_800_000_000 * limit.Second), node: New(nothing, nothing), owner: New(nothing, nothing)}
	p.rule = p.setRate(p.node, 5, nil)
	p.setRate(p.owner, 5, nil)
	p.node.SetView(p.now, viewOf(false))
	p.owner.SetView(p.now, viewOf(true))
	return p
}

func viewOf(owns bool) *pool.View {
	return &pool.View{
		Self:  pool.Member{Name: "self", Owns: owns, Reachable: true},
		Peers: []pool.Member{{Name: "peer", Number: 1, Address: "peer", Owns: !owns, Reachable: true}},
	}
}

func (p *pair) setRate(n *Node, requests limit.Amount, record Record) *Rule {
	params, _ := decide.TokenBucket(requests, limit.Hour, requests)
	r := NewRule(7, &params, record)
	n.SetRules(p.now, []*Rule{r})
	return r
}

type frames [][]byte

func (fs *frames) Send(_ string, frame []byte) { *fs = append(*fs, slices.Clone(frame)) }

func (p *pair) sentBy(n *Node) (fs frames) {
	n.Tick(p.now, &fs)
	return fs
}

func (p *pair) deliver(to *Node, fs frames) {
	for _, frame := range fs {
		if err := to.Receive(p.now, "peer", frame, nil); err != nil {
			p.t.Fatal(err)
		}
	}
}

func (p *pair) exchange() {
	p.deliver(p.owner, p.sentBy(p.node))
	p.deliver(p.node, p.sentBy(p.owner))
}

// run lets time pass with a working network.
func (p *pair) run(d limit.Span) {
	for until := p.now.Add(d); p.now < until; p.now = p.now.Add(10 * ms) {
		p.exchange()
	}
}

// cut lets time pass without a network, and returns the number of lost frames.
func (p *pair) cut(d limit.Span) (lost int) {
	for until := p.now.Add(d); p.now < until; p.now = p.now.Add(10 * ms) {
		lost += len(p.sentBy(p.node)) + len(p.sentBy(p.owner))
	}
	return lost
}

type noWaiter struct{}

func (noWaiter) Wake() {}

func (p *pair) ask(tokens limit.Amount) *Request {
	r := &Request{MaxWait: MaxWait}
	r.Begin(p.now, p.node)
	r.Add(p.now, p.rule, Use{Key: alice, Tokens: tokens}, Copy{Expected: 5})
	r.Ask(p.now, noWaiter{})
	return r
}

func (p *pair) wantVerdict(r *Request, want Verdict) {
	p.t.Helper()
	r.Ask(p.now, noWaiter{})
	if got, _ := r.About(alice); got != want {
		p.t.Errorf("the verdict is %d, want %d", got, want)
	}
}

func (p *pair) use(tokens limit.Amount) {
	p.t.Helper()
	r := p.ask(tokens)
	p.exchange()
	p.wantVerdict(r, Approved)
	r.End(p.now, true)
}

// wantLeft checks that the owner approves exactly some more tokens.
func (p *pair) wantLeft(tokens limit.Amount) {
	p.t.Helper()
	p.run(100 * ms)
	r := p.ask(tokens + 1)
	p.exchange()
	p.wantVerdict(r, Rejected)
	if _, reading := r.About(alice); reading.Remaining != tokens {
		p.t.Errorf("the owner has %d tokens left, want %d", reading.Remaining, tokens)
	}
}

func TestARepeatedMessageCountsOnce(t *testing.T) {
	p := newPair(t)
	p.use(3)
	twice := func() {
		sent := p.sentBy(p.node)
		p.deliver(p.owner, append(sent, sent...))
	}
	r := p.ask(1)
	twice()
	p.wantLeft(1)
	r.Cancel(p.now)
	twice()
	p.wantLeft(2)
	p.node.Refund(p.now, p.rule, Use{Key: alice, Tokens: 1})
	twice()
	p.wantLeft(3)
}

func TestAWithdrawalMayOvertakeItsQuestion(t *testing.T) {
	p := newPair(t)
	p.use(3)
	r := p.ask(1)
	delayed := p.sentBy(p.node)
	r.Cancel(p.now)
	p.exchange()
	p.deliver(p.owner, delayed)
	p.wantLeft(2)
}

func TestUnusedTokensReturnDespiteLostFrames(t *testing.T) {
	for name, end := range map[string]func(*pair, *Request){
		"denied by another limit": func(p *pair, r *Request) { r.End(p.now, false) },
		"canceled":                func(p *pair, r *Request) { r.Cancel(p.now) },
		"dropped by its driver":   func(*pair, *Request) {},
		"refunded": func(p *pair, r *Request) {
			p.wantVerdict(r, Approved)
			r.End(p.now, true)
			p.node.Refund(p.now, p.rule, Use{Key: alice, Tokens: 2})
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.use(1)
			r := p.ask(2)
			p.exchange()
			end(p, r)
			p.cut(3 * limit.Second)
			p.run(limit.Second)
			p.wantLeft(4)
			if lost := p.cut(limit.Second); lost > 0 || p.node.HasWaiters(p.now) {
				t.Errorf("the nodes are not idle, and send %d frames", lost)
			}
		})
	}
}

func TestNobodyWaitsLongForASilentOwner(t *testing.T) {
	p := newPair(t)
	r := p.ask(1)
	p.wantVerdict(r, Undecided)
	p.cut(MaxWait)
	p.wantVerdict(r, Late)
	p.cut(silentAfter)
	p.wantVerdict(p.ask(1), NoOwner)
	p.run(100 * ms)
	p.use(5)
}

func TestQuestionsAndRepetitionsHaveBounds(t *testing.T) {
	p := newPair(t)
	for range maxOpen {
		p.ask(1)
	}
	p.wantVerdict(p.ask(1), Flood)
	for range 2 * maxReturns {
		p.node.Refund(p.now, p.rule, Use{Key: alice, Tokens: 1})
	}
	p.cut(5 * limit.Second)
	if kept := len(p.node.view.Load().peers[1].returns); kept > maxReturns {
		t.Errorf("the node keeps %d returns", kept)
	}
	if early, late := p.cut(returnTime), p.cut(limit.Second); early > 200 || late > 0 {
		t.Errorf("the node sends %d frames in a minute, and then %d in a second", early, late)
	}
	p.use(5)
}

func TestARejectionAnswersEqualQuestionsForAMoment(t *testing.T) {
	p := newPair(t)
	p.use(4)
	p.wantLeft(1)
	p.wantVerdict(p.ask(2), Rejected)
	p.use(1)
	p.node.Refund(p.now, p.rule, Use{Key: alice, Tokens: 2})
	p.use(2)
}

func TestInDoubtTheOwnerForgets(t *testing.T) {
	for name, tc := range map[string]struct {
		event func(*pair)
		left  limit.Amount
	}{
		"the same policy again": {func(p *pair) { p.setRate(p.owner, 5, nil) }, 0},
		"a reverted raise": {func(p *pair) {
			p.setRate(p.owner, 50, nil)
			p.setRate(p.owner, 5, nil)
		}, 5},
		"other owners": {func(p *pair) { p.owner.SetView(p.now, viewOf(true)) }, 5},
		"a pause":      {func(p *pair) { p.now = p.now.Add(limit.Second) }, 5},
		"a reset":      {func(p *pair) { p.owner.Reset(alice) }, 5},
		"a flood of new clients": {func(p *pair) {
			for i := range uint64(4 * shards * setsPerShard * countersPerSet) {
				p.owner.counters.take(p.now, p.rule, limit.Key{Lo: i}, 1, Copy{Expected: 5})
			}
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.use(5)
			p.run(10 * ms)
			tc.event(p)
			p.wantLeft(tc.left)
		})
	}
}

func TestALongLimitFollowsTheOwnersRecord(t *testing.T) {
	p := newPair(t)
	recorded := limit.Amount(2)
	record := func(now limit.Instant, _ limit.Key) decide.State {
		return p.rule.params.Debit(decide.State{}, now, recorded)
	}
	p.rule = p.setRate(p.node, 5, record)
	p.setRate(p.owner, 5, record)
	p.use(1)
	p.wantLeft(2)
	recorded = 3
	p.wantLeft(2)
	recorded = 1
	p.run(recordTime)
	p.wantLeft(4)
}

func TestOnlyAPoolThatAgreesAsks(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*pair, *pool.View)
		want   Verdict
	}{
		"a minority":   {func(_ *pair, v *pool.View) { v.Minority = true }, NoOwner},
		"another rate": {func(p *pair, _ *pool.View) { p.setRate(p.owner, 1, nil) }, NoOwner},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			v := viewOf(false)
			tc.change(p, v)
			p.node.SetView(p.now, v)
			r := p.ask(2)
			p.exchange()
			p.wantVerdict(r, tc.want)
		})
	}
}

// link hands each frame straight to another node.
type link struct {
	*pair
	to *Node
}

func (l *link) Send(_ string, frame []byte) { l.deliver(l.to, frames{frame}) }

func TestAQuestionAllocatesNothing(t *testing.T) {
	p := newPair(t)
	there := &link{p, p.owner}
	back := &link{p, p.node}
	r := &Request{MaxWait: MaxWait}
	allocations := testing.AllocsPerRun(100, func() {
		r.Begin(p.now, p.node)
		r.Add(p.now, p.rule, Use{Key: alice, Tokens: 1}, Copy{Expected: 5})
		for r.Ask(p.now, noWaiter{}) {
			p.node.Flush(p.now, there)
			p.owner.Flush(p.now, back)
		}
		r.End(p.now, false)
	})
	if allocations > 0 || p.node.Stats().Answered < 100 {
		t.Errorf("%v allocations for each of %+v", allocations, p.node.Stats())
	}
}

func TestParallelRequestsGetExactlyTheLimit(t *testing.T) {
	p := newPair(t)
	var approved, ended atomic.Int32
	var requests sync.WaitGroup
	for range 20 {
		requests.Go(func() {
			r := p.ask(1)
			for r.Ask(p.now, noWaiter{}) {
				runtime.Gosched()
			}
			if verdict, _ := r.About(alice); verdict == Approved {
				approved.Add(1)
			}
			ended.Add(1)
		})
	}
	for ended.Load() < 20 {
		p.exchange()
	}
	requests.Wait()
	if approved.Load() != 5 {
		t.Errorf("%d requests are approved, want 5", approved.Load())
	}
}

// A goroutine can stall between reading the clock and getting the lock.
func TestAnEarlierTimeGetsTheLastToken(t *testing.T) {
	p := newPair(t)
	p.owner.counters.take(p.now.Add(ms), p.rule, alice, 4, Copy{Expected: 5})
	if verdict, _ := p.owner.counters.take(p.now, p.rule, alice, 1, Copy{Expected: 5}); verdict != Approved {
		t.Errorf("the verdict on the fifth token is %d", verdict)
	}
}
