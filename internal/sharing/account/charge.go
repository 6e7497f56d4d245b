package account

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/approval"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
)

// Charge is the charge of one request to one counter, and its result.
type Charge struct {
	Key   limit.Key
	Meter Ref
	Cost  limit.Amount

	// Shadow charges are decided and counted, but do not affect the outcome of the request.
	Shadow bool

	// Trial is 0, or the same for Shadow charges that take their tokens all or none, and only if the request is admitted.
	Trial uint64

	// Vetoed means that a counter elsewhere has denied the Trial.
	Vetoed bool

	// Work says whether the cost is already incurred.
	Work Work

	// Group is a number from 1 to 64. The usage counts a request once for each group, whose charges
	// belong to one policy. With 0 it counts the tokens only.
	Group uint8

	// Admitted is a result: the counter had enough tokens.
	Admitted bool

	// Dropped is a result: it has not taken them, because another counter has denied the request or the Trial.
	Dropped bool

	// Reading is a result: the state of the counter after the charge.
	Reading decide.Reading

	asksOwner bool // see SetVerdict
	verdict   approval.Verdict
	ownerLeft uint8 // tokens after an approval; a small limit has at most approval.MaxBurst

	discount   limit.Amount // the tokens of the request minus Cost, see SetPrice
	needsOwner bool         // the owner must decide: the cost exceeds the cold-start quota
	always     bool         // the counter takes the cost even if the request is denied
	shard      int
	slot       uint32 // of the counter, or none
	state      decide.State
	uncharged  float64 // the part of a token that other nodes have used, and that state does not contain
	// params are those of Meter. They are nil if the store does not have this meter.
	params *decide.Params
	rule   *estimate.Rule
	kept   bool // see Own
}

// Work says whether the work of a Charge is done. With the zero value, decide.Params.ChargeAlways
// decides about that.
type Work uint8

// Values of Charge.Work.
const (
	Reserved Work = iota + 1 // the counter takes the cost only if it admits it
	Done                     // the counter takes the cost in any case
	Again                    // like Done, for tokens that were counted before a restart of the pool
)

// SetVerdict marks the charge of a limit that has asked its owner, and notes what that has said. It lasts until the next SetCost.
func (c *Charge) SetVerdict(v approval.Verdict, left limit.Amount) {
	c.asksOwner = true
	c.verdict = v
	c.ownerLeft = uint8(left)
}

// Expected returns approval.Copy.Expected for a charge that Store.Ask has admitted.
func (c *Charge) Expected(now limit.Instant) limit.Amount {
	if c.params == nil {
		return limit.MaxAmount
	}
	state := c.state
	if c.params.Algorithm() == decide.Bucket {
		state = c.params.MovePart(state, now, c.uncharged)
	}
	return c.Cost + c.params.Describe(state, now.Add(approval.Horizon(c.params))).Remaining
}

// State returns the state of the counter after the charge, as this node knows it.
func (c *Charge) State() decide.State { return c.state }

// nearlyFits reports whether a small bucket has the cost, or will have it within approval.Lag.
func (c *Charge) nearlyFits(now limit.Instant) bool {
	lag := approval.Lag(c.params)
	return lag > 0 && c.Cost > 0 && c.params.RetryAfter(c.params.MovePart(c.state, now, c.uncharged), now, c.Cost) <= lag
}

// drainsBucket reports whether the owner's answer shows that the client is faster than the refill. Its tokens must then be
// reported at once. Otherwise the shared bucket would seem full for a while, and the client would lose that refill.
func (c *Charge) drainsBucket() bool {
	p := c.params
	if c.verdict != approval.Approved || p.Algorithm() != decide.Bucket {
		return false
	}
	lacked := p.Burst() - limit.Amount(c.ownerLeft) - c.Cost
	if p.Per() > limit.Span(p.Requests())*limit.Second { // a single token shows in Retry-After
		return lacked > 0
	}
	return lacked > 1
}

// takes reports whether the counter takes the cost if the request is admitted.
func (c *Charge) takes() bool { return c.Admitted || c.always }

// Charge takes the tokens of all charges of one request, and returns true. If a counter that is
// not Shadow has too few tokens, it charges only the Shadow counters without a Trial, and those that charge
// always. Then it returns false. Several charges of one counter add up.
func (s *Store) Charge(now limit.Instant, charges []Charge) bool {
	rows := s.meters.Load().rows
	if len(charges) == 1 && charges[0].Work == 0 && !charges[0].Vetoed {
		return s.chargeOne(rows, now, &charges[0])
	}
	return s.chargeAll(rows, now, charges, takeIfAdmitted)
}

// ChargeDenied is Charge for a request that a counter elsewhere has denied.
func (s *Store) ChargeDenied(now limit.Instant, charges []Charge) {
	s.chargeAll(s.meters.Load().rows, now, charges, takeAsDenied)
}

// effect is what chargeAll does after it has decided.
type effect uint8

const (
	takeNothing effect = iota
	takeIfAdmitted
	takeAsDenied
)

// Ask returns the result of Charge without charging or counting anything.
func (s *Store) Ask(now limit.Instant, charges []Charge) bool {
	return s.chargeAll(s.meters.Load().rows, now, charges, takeNothing)
}

// chargeAll decides the charges of one request with all their shards locked.
func (s *Store) chargeAll(rows []meterRow, now limit.Instant, charges []Charge, take effect) bool {
	for i := range charges {
		c := &charges[i]
		c.shard = s.shardOf(c.Key)
		c.lookUp(rows)
		if c.Work == Reserved {
			c.chargeWhenAdmitted()
		}
	}
	admitted := s.lockAndCharge(rows, now, charges, take)
	for i := range charges {
		charges[i].describe(now)
	}
	return admitted
}

// lockAndCharge is the part of chargeAll that needs the locks. It also releases them after a panic,
// because an enforcer inside Envoy must not block the other threads.
func (s *Store) lockAndCharge(rows []meterRow, now limit.Instant, charges []Charge, take effect) bool {
	var order [typicalCharges]int
	locked := s.lock(charges, order[:0])
	defer s.unlock(locked)
	admitted := s.checkLocked(rows, now, charges)
	if take != takeNothing {
		s.applyLocked(now, charges, admitted && take == takeIfAdmitted)
	}
	return admitted
}

// unlock releases the locks of shards, which lock has ordered.
func (s *Store) unlock(locked []int) {
	for i, shard := range locked {
		if i == 0 || shard != locked[i-1] {
			s.shards[shard].mu.Unlock()
		}
	}
}

// chargeOne decides and charges a request that has a single counter.
func (s *Store) chargeOne(rows []meterRow, now limit.Instant, c *Charge) bool {
	c.shard = s.shardOf(c.Key)
	c.lookUp(rows)
	s.lockAndChargeOne(rows, now, c)
	c.describe(now)
	return c.Admitted || c.Shadow
}

// lockAndChargeOne is lockAndCharge for a single counter.
func (s *Store) lockAndChargeOne(rows []meterRow, now limit.Instant, c *Charge) {
	sh := &s.shards[c.shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.find(rows, now, c)
	sh.check(now, c)
	s.applyOne(sh, now, c, c.Group != 0)
}

// chargeWhenAdmitted undoes decide.Params.ChargeAlways for this charge.
func (c *Charge) chargeWhenAdmitted() {
	if c.params != nil && c.params.ChargesAlways() {
		params := c.params.ChargeWhenAdmitted()
		c.params = &params
	}
}

// takeDone computes the state after a cost that counts in any case.
func (c *Charge) takeDone(now limit.Instant) {
	c.Admitted = true
	c.needsOwner = false
	c.always = true
	if c.params != nil {
		c.state = c.params.Move(c.state, now, c.Cost)
	}
}

// typicalCharges is the number of charges for which Charge does not allocate memory.
const typicalCharges = 8

// lock locks the shards of the charges, each once. The order is ascending, so that two requests
// cannot deadlock. It returns the shards in this order. A shard with several charges is repeated.
func (s *Store) lock(charges []Charge, order []int) []int {
	for i := range charges {
		order = append(order, charges[i].shard)
		for j := i; j > 0 && len(charges) <= typicalCharges && order[j] < order[j-1]; j-- {
			order[j], order[j-1] = order[j-1], order[j]
		}
	}
	if len(charges) > typicalCharges {
		slices.Sort(order)
	}
	for i, shard := range order {
		if i == 0 || shard != order[i-1] {
			s.shards[shard].mu.Lock()
		}
	}
	return order
}

// checkLocked decides each charge. It reports whether the request is admitted.
func (s *Store) checkLocked(rows []meterRow, now limit.Instant, charges []Charge) bool {
	admitted := true
	var last map[limit.Key]int // position of the last admitted charge by counter; nil if there are few charges
	if len(charges) > maxCompared {
		last = make(map[limit.Key]int, len(charges))
	}
	for i := range charges {
		c := &charges[i]
		sh := &s.shards[c.shard]
		sh.find(rows, now, c)
		if before := lastOn(charges[:i], c.Key, last); before != nil {
			c.state = before.state
		}
		if c.Work >= Done {
			c.takeDone(now)
		} else {
			sh.check(now, c)
		}
		if c.takes() && last != nil {
			last[c.Key] = i
		}
		admitted = admitted && (c.Admitted || c.Shadow)
	}
	return admitted
}

// maxCompared is the highest number of charges for which a search is faster than a map.
const maxCompared = 32

// lastOn returns the last charge that a counter takes, or nil. Last has the positions of these
// charges. If last is nil, lastOn searches the charges.
func lastOn(charges []Charge, key limit.Key, last map[limit.Key]int) *Charge {
	if last != nil {
		if i, ok := last[key]; ok {
			return &charges[i]
		}
		return nil
	}
	for i := len(charges) - 1; i >= 0; i-- {
		if charges[i].Key == key && charges[i].takes() {
			return &charges[i]
		}
	}
	return nil
}

// appendDeniedTrials appends each Trial that has a denied charge, once.
func appendDeniedTrials(denied []uint64, charges []Charge) []uint64 {
	for i := range charges {
		if c := &charges[i]; c.Trial != 0 && (!c.Admitted || c.Vetoed) && !slices.Contains(denied, c.Trial) {
			denied = append(denied, c.Trial)
		}
	}
	return denied
}

// stands reports whether the other counters of a request let a charge take its tokens.
func (c *Charge) stands(admitted bool, deniedTrials []uint64) bool {
	if c.Trial == 0 {
		return admitted || c.Shadow
	}
	return admitted && !slices.Contains(deniedTrials, c.Trial)
}

// applyLocked applies the charges that stand, those that were denied, and those that count always. The first charge of a
// group that denied counts the request, or else the first that takes tokens.
func (s *Store) applyLocked(now limit.Instant, charges []Charge, admitted bool) {
	var room [typicalCharges]uint64
	deniedTrials := appendDeniedTrials(room[:0], charges)
	denied := deniedGroups(charges)
	counted := uint64(0)
	for i := range charges {
		c := &charges[i]
		c.Dropped = !c.stands(admitted, deniedTrials) && c.Admitted && !c.always
		if c.Dropped {
			continue
		}
		bit := groupBit(c)
		if c.takes() && (c.Tokens() <= 0 || denied&bit != 0) {
			bit = 0
		}
		s.applyOne(&s.shards[c.shard], now, c, bit&^counted != 0)
		counted |= bit
	}
}

// find looks up the counter of a charge, and updates its state to now.
func (sh *shard) find(rows []meterRow, now limit.Instant, c *Charge) {
	slot, e := sh.lookup(c.Key)
	c.uncharged = 0
	if e == nil {
		c.slot = none
		c.state = decide.State{}
		return
	}
	if e.ref() != c.Meter {
		e.rescale(sh, rows, now, c.Meter)
	}
	if l := sh.estimateOf(e); l != nil && c.params != nil {
		e.state = l.Settle(c.params, c.rule, e.state, now)
		c.uncharged = l.Uncharged()
	}
	c.slot = slot
	c.state = e.state
}

// check decides one charge, and computes the state after it.
func (sh *shard) check(now limit.Instant, c *Charge) {
	c.Admitted = true
	c.Dropped = false
	c.needsOwner = false
	c.always = false
	if c.params == nil {
		return
	}
	if c.verdict == approval.Rejected {
		c.Admitted = false
		return
	}
	now = sh.latest.TimeFor(c.params, now)
	if c.verdict == approval.Approved && c.nearlyFits(now) {
		c.state = c.params.Debit(c.state, now, c.Cost)
		return
	}
	c.always = c.params.ChargesAlways()
	if c.slot != none {
		if l := sh.estimateOf(sh.at(c.slot)); l != nil {
			c.Admitted = l.Admits(c.params, c.rule, c.state, now, c.Cost)
			if c.takes() {
				c.state = c.params.Move(c.state, now, c.Cost)
			}
			return
		}
	}
	next, ok := c.params.Take(c.state, now, c.Cost)
	allowed := !ok || c.rule.AllowsFirst(c.params, c.state, now, c.Cost)
	c.Admitted = ok && allowed
	c.needsOwner = !allowed && !c.always
	if c.takes() {
		c.state = next
	}
}

// applyOne stores the state that check computed, and counts the tokens, and the request if call is
// true.
func (s *Store) applyOne(sh *shard, now limit.Instant, c *Charge, call bool) {
	if c.params == nil {
		return
	}
	if c.Work != Again {
		sh.usage.of(c.Meter).count(c.takes(), c.Tokens(), call)
	}
	if c.Cost == 0 {
		return
	}
	sh.latest.Note(now)
	e := (*entry)(nil)
	if c.slot != none {
		e = sh.at(c.slot)
	}
	if e == nil || e.key != c.Key { // missing, created by an earlier charge of this request, or evicted for one
		c.slot, e = sh.lookup(c.Key)
	}
	if (c.takes() || c.needsOwner) && e == nil {
		if c.Cost < 0 && !s.forwardsRefund(sh, c) {
			return
		}
		c.slot, e = s.create(sh, now, c.Key, c.Meter, c.state)
	}
	if e == nil {
		return
	}
	alone := c.rule.Alone() && !e.shared()
	if !alone {
		e.settleUnreported(c.params, now)
	}
	if c.takes() {
		e.state = c.state
		if c.kept && c.Work != Again {
			sh.keepOwn(now, c)
		} else if c.kept {
			s.noteLevel(sh, e)
		}
	}
	if c.Admitted {
		e.meter &^= deniedBit
	} else {
		e.meter |= deniedBit
	}
	switch {
	case !alone && c.Work == Again:
		s.countAgain(sh, now, c, e)
	case !alone:
		s.countShared(sh, now, c, e)
	case c.takes():
		e.addAlone(c.Cost)
	}
}

// forwardsRefund reports whether to create a missing counter in order to report a refund to its
// owner: another node may have charged the tokens. A lost refund only makes a limit stricter, but
// lost usage lets a client exceed it. So refunds evict nothing, and leave some estimates free.
func (s *Store) forwardsRefund(sh *shard, c *Charge) bool {
	const reservedPart = 4 // a quarter of the estimates
	return !c.rule.Alone() && sh.keys < s.perShard && s.shared.Load() < s.maxShared-s.maxShared/reservedPart
}

// create adds a counter. If the shard is full, it evicts another one.
func (s *Store) create(sh *shard, now limit.Instant, k limit.Key, ref Ref, state decide.State) (uint32, *entry) {
	rows := s.meters.Load().rows
	if sh.keys >= s.perShard {
		s.evict(sh, rows, now, k, ref)
	}
	slot, e := sh.insert(k, ref)
	e.state = state
	countRoom(rows, e, 1)
	sh.wheel.file(sh, slot, idleAt(rows, e, now))
	return slot, e
}

// lookUp finds the meter of the charge.
func (c *Charge) lookUp(rows []meterRow) {
	c.params, c.rule = rulesOf(rows, c.Meter)
	c.kept = c.params != nil && rows[c.Meter].kept
}
