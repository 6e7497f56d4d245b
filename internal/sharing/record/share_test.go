package record

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestKnownIsTrueOnlyWithAllEntries(t *testing.T) {
	const keys = 3000
	c := newCluster(t, 1, 3, goodLink)
	rule := exact(monthly(1000))
	for i := range keys {
		for _, m := range c.members {
			m.Add(c.Now(), keyOf(i), rule, 1)
		}
	}
	c.link = poorLink
	m := c.boot("", nil)
	c.sendViews()
	early := 0
	c.await("the new node has joined", 5*sec, func() bool {
		joined := m.Status().Joined
		for i := range keys {
			if k := keyOf(i); (joined || i < 100) && m.view.Load().owns(k) && m.Known(c.Now(), k, rule) {
				if got := m.used(k, rule); got != 3 {
					t.Fatalf("key %d is known with %d of 3 tokens; joined is %v", i, got, joined)
				}
				if !joined {
					early++
				}
			}
		}
		return joined
	})
	if early == 0 || len(m.TakeKnown()) == 0 {
		t.Error("no key was known before the end of the hand-over")
	}
}

func TestAnOwnerAsksAgainAfterAPause(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := exact(monthly(1000))
	owner := c.roles(key)[0]
	owner.host.Pause(sec)
	c.Run(sec + ms/4)
	if owner.Known(c.Now(), key, rule) {
		t.Error("the owner trusts its entries after a pause")
	}
	c.await("the key is known", 50*ms, func() bool { return owner.Known(c.Now(), key, rule) })
}

func TestConfirmedNeedsRecentAnswersOfAllNodes(t *testing.T) {
	c := newTrio(t, exact(monthly(1000)))
	since := c.Now()
	confirmed := func() bool { return c.owner.Confirmed(c.Now(), key, c.rule, since) }
	expectNewQuery := func(when string) {
		t.Helper()
		answers := c.Withhold(t, c.third.sends(kindAnswer))
		confirmed() // starts the Query
		c.Run(moment)
		if confirmed() {
			t.Fatalf("%s, the record is confirmed while an Answer is missing", when)
		}
		answers.Stop()
		c.await("the record is confirmed", moment, confirmed)
	}
	expectNewQuery("at first")
	since = c.Now()
	expectNewQuery("for a later time")
	c.sendViews()
	expectNewQuery("in another view")
}

type wakeCounter int

func (w *wakeCounter) Wake() { *w++ }

func TestFetchGetsALargeRecordFromAllNodes(t *testing.T) {
	c := newCluster(t, 1, 4, sim.Link{Loss: .05, Min: ms, Max: ms})
	rule := exact(monthly(100_000))
	all := c.roles(key)
	for _, m := range all[:3] {
		for range 10 * maxHolds {
			m.reserve(c.Now(), key, rule, 1, hour, false)
		}
	}
	var woken wakeCounter
	q := all[3].Fetch(c.Now(), key, &woken)
	c.await("the Query has ended", sec, func() bool { return q.Result() != Waiting })
	if b := all[3].Balance(c.Now(), key, rule); q.Result() != Done || b.Held != 30*maxHolds || woken != 1 {
		t.Errorf("result %d with %d held tokens and %d calls of Wake, want Done, %d and 1", q.Result(), b.Held, woken, 30*maxHolds)
	}
}

func TestAFetchedRecordStaysUntilItsCallerHasReadIt(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := exact(monthly(10))
	owner, asker := c.roles(key)[0], c.roles(key)[2]
	owner.Add(c.Now(), key, rule, 10)
	c.Run(stableTime + sec)
	for range int(2 * sweepTime / sec) { // one of them meets the sweep
		q := asker.Fetch(c.Now(), key, nil)
		c.Run(sec)
		if b := asker.Balance(c.Now(), key, rule); q.Result() != Done || b.Used != 10 {
			t.Fatalf("result %d with %d used tokens, want Done and 10", q.Result(), b.Used)
		}
	}
}

func TestQueriesWithoutAnswersAreBoundedAndEnd(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(1000)
	m := c.roles(key)[2]
	m.hurry = func() {}
	c.Split([]string{m.name})
	receipt, _ := m.Settle(c.Now(), m.reserve(c.Now(), key, rule, 5, minute, false), 1, nil)
	for range maxQueries - 1 {
		m.Fetch(c.Now(), key, nil)
	}
	if got := m.Fetch(c.Now(), key, nil).Result(); got != NoAnswer {
		t.Errorf("a Query above the limit has result %d", got)
	}
	c.Run(idleInterval)
	if len(m.queries.byNumber) != queryWindow {
		t.Errorf("%d Queries are on their way, want %d", len(m.queries.byNumber), queryWindow)
	}
	m.host.Pause(maxQueryTime)
	c.Run(maxQueryTime + sec)
	if receipt.Result() != NoAnswer {
		t.Errorf("a settlement that no keeper has seen has result %d", receipt.Result())
	}
	c.Heal()
	c.Run(activeTime + sec)
	c.expectKept(key, rule, 1, 1)
	c.expectIdle()
}

func TestGossipAdmitsAboutTheLimit(t *testing.T) {
	c := newCluster(t, 1, 5, goodLink)
	rule := monthly(1100)
	admitted := 0
	for range 3000 {
		c.Run(ms)
		if c.any().take(c.Now(), rule, 1) {
			admitted++
		}
	}
	if admitted < 1100 || admitted > 1111 {
		t.Errorf("%d requests were admitted, want 1100 to 1111", admitted)
	}
	c.any().Reset(c.Now(), key, rule)
	c.Run(20 * ms)
	for _, m := range c.members {
		if got := m.used(key, rule); got != 0 {
			t.Errorf("after a reset, %d tokens count at %s", got, m.name)
		}
	}
}

func TestACautiousNodeAdmitsItsShareUntilTheOwnerAnswers(t *testing.T) {
	c := newCluster(t, 1, 4, sim.Link{Min: 50 * ms, Max: 50 * ms})
	rule := monthly(100)
	admitted := 0
	m := c.roles(key)[2]
	offer := func(d limit.Span) {
		for range d / ms {
			charge := Charge{Key: key, Rule: rule, Cost: 1, Cautious: true}
			m.Take(c.Now(), &charge)
			if charge.Admitted {
				admitted++
			}
			c.Run(ms)
		}
	}
	offer(90 * ms)
	if admitted != 25 {
		t.Errorf("%d requests were admitted before the answer, want a quarter of 100", admitted)
	}
	offer(500 * ms)
	if admitted != 100 {
		t.Errorf("%d requests were admitted, want 100", admitted)
	}
}

func TestARefundWaitsForTheUsageOfAnotherNode(t *testing.T) {
	c := newCluster(t, 1, 4, goodLink)
	rule := monthly(1000)
	all := c.roles(key)
	all[2].take(c.Now(), rule, 30)
	all[3].take(c.Now(), rule, -20)
	c.Run(2 * refundTime)
	c.expectKept(key, rule, 10, 10)
}

// Without peers, no charge can be on its way. So a refund must not pay for usage that arrives later.
func TestARefundAtANodeWithoutPeersDoesNotWait(t *testing.T) {
	rule := monthly(1000)
	n := lone(0)
	n.take(start, rule, -20)
	later := start.Add(refundTime / 2)
	other := lone(1)
	other.take(later, rule, 30)
	if err := n.Merge(later, 1, appendGroups(nil, key, other.entriesOf(key), nil)); err != nil {
		t.Fatal(err)
	}
	expectUsed(t, n, later, rule, 30)
}

func TestTheBackupGetsTheChangesWhileTheOwnerIsSilent(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(1000)
	all := c.roles(key)
	c.Split([]string{all[0].name})
	all[2].take(c.Now(), rule, 30)
	c.await("the backup has the tokens", routineDelay+2*silentAfter, func() bool { return all[1].used(key, rule) == 30 })
}

// The node never has a quiet moment: it charges just before each Tick.
func TestTheCopyOfABusyCounterStaysSmall(t *testing.T) {
	suite.WithoutRace(t, "it is slow, and has only one goroutine")
	c := newCluster(t, 1, 3, goodLink)
	rule := budget(fixed(1000, sec))
	m := c.roles(key)[2]
	c.Every(c.Now(), 2*ms, func() bool { m.take(c.Now(), rule, 3); return true })
	c.Run(90 * sec)
	got := len(m.entriesOf(key))
	most := 30
	if got > most {
		t.Errorf("the copy has %d entries, want at most %d, for two sweeps and the kept periods", got, most)
	}
}

func TestANodeKeepsItsCopyUntilTheHandOverIsAcknowledged(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := exact(monthly(1000))
	all := c.roles(key)
	writer := lone(9)
	m := all[2]
	c.Run(stableTime)
	writer.Add(start, key, rule, 5)
	if err := m.Load(c.Now(), appendGroups(nil, key, writer.entriesOf(key), nil)); err != nil {
		t.Fatal(err)
	}
	// The last frame of a long hand-over is lost just before the sweep.
	c.Break(m.name, all[0].name)
	s := &m.peer(all[0].number).scan
	s.wanted = allPartitions()
	s.restart()
	m.Flush(c.Now(), c.Outbox(m.name))
	m.sweepRecords(c.Now(), m.view.Load(), m.shardOf(key))
	c.Heal()
	c.Run(sec)
	c.expectKept(key, rule, 5, 5)
}

func TestAnAskCarriesTheCellsThatANewOwnerMayLack(t *testing.T) {
	c := newCluster(t, 1, 4, goodLink)
	rule := exact(monthly(1000))
	all := c.roles(key)
	m := all[2]
	expect := func(when string, want limit.Amount) {
		t.Helper()
		b, _, fits := m.AppendUndelivered(nil, key, maxGroup)
		owner := lone(9)
		if err := owner.Merge(c.Now(), 1, b); err != nil || !fits || owner.entriesOf(key).used(c.Now(), rule) != want {
			t.Errorf("%s: %d tokens, fits %v, error %v; want %d tokens", when, owner.entriesOf(key).used(c.Now(), rule), fits, err, want)
		}
	}
	m.Add(c.Now(), key, rule, 5)
	expect("at once", 5)
	if b, _, fits := m.AppendUndelivered([]byte{1}, key, 20); fits || len(b) != 1 {
		t.Errorf("without room, it returns %d bytes and %v", len(b), fits)
	}
	c.Break(all[0].name, all[1].name)
	c.Run(2 * exactDelay)
	expect("after the acknowledgement", 0)
	all[0].crash()
	c.sendViews()
	expect("after the crash of the owner", 5)
}

// Run it with the race detector.
func TestRequestsRunBesideTheDriver(t *testing.T) {
	const workers, each, keys = 4, 1500, 5
	c := newCluster(t, 1, 3, poorLink)
	rule := monthly(1_000_000)
	for _, m := range c.members {
		m.wake = func() {}
		m.hurry = func() {} // the simulation is not safe for concurrent use
	}
	var clock, finished atomic.Int64
	var wg sync.WaitGroup
	clock.Store(int64(c.Now()))
	members := c.running()
	steps := make(chan struct{}, 1)
	for w := range workers {
		wg.Go(func() {
			for i := range each {
				now := limit.Instant(clock.Load())
				k := keyOf(i % keys)
				m := members[(w+i)%len(members)]
				charge := Charge{Key: k, Rule: rule, Cost: 2}
				m.Take(now, &charge)
				m.Undo(now, &charge)
				m.Settle(now, m.reserve(now, k, rule, 5, hour, false), 1, nil)
				m.Known(now, k, rule)
				m.Balance(now, k, rule)
				if i%20 == 0 {
					steps <- struct{}{}
				}
			}
			if finished.Add(1) == workers {
				close(steps)
			}
		})
	}
	for range steps {
		c.Run(5 * ms)
		if c.Rand().IntN(100) == 0 {
			c.sendViews()
		}
		clock.Store(int64(c.Now()))
	}
	wg.Wait()
	c.Run(activeTime + maxQueryTime)
	for i := range keys {
		c.expectKept(keyOf(i), rule, workers*each/keys, workers*each/keys)
	}
	c.expectIdle()
}

// The round trip grows to four times ackTimeout. The node must learn that from the first late answers.
func TestASlowPeerGetsEachChangeOnce(t *testing.T) {
	c := newCluster(t, 1, 3, goodLink)
	rule := monthly(1_000_000)
	m := c.roles(key)[2]
	c.link = sim.Link{Min: 2 * ackTimeout, Max: 2 * ackTimeout}
	for i := range 5 {
		before := m.host.Traffic().FramesOut
		m.take(c.Now(), rule, 1)
		c.Run(sec)
		if frames := m.host.Traffic().FramesOut - before; i >= 2 && frames > 1 {
			t.Errorf("change %d took %d frames, want 1", i, frames)
		}
	}
}

func TestGuestsCountTogetherWithoutAnEnforcer(t *testing.T) {
	for name, fail := range map[string]func(*member){
		"pause": func(m *member) { m.host.Pause(limit.Minute) },
		"crash": (*member).crash,
	} {
		c := newCluster(t, 1, 1, goodLink)
		guests := []*member{c.boot("", nil), c.boot("", nil), c.boot("", nil)}
		for _, m := range guests {
			m.guest = true
		}
		c.sendViews()
		c.Run(sec)
		fail(c.members[0])
		rule := monthly(100)
		admitted := 0
		for i := range 400 {
			if guests[i%len(guests)].take(c.Now(), rule, 1) {
				admitted++
			}
			c.Run(50 * ms)
		}
		if admitted > 102 {
			t.Errorf("%s: the guests admit %d requests of a quota of 100", name, admitted)
		}
	}
}
