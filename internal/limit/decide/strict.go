package decide

import (
	"math"
	"math/bits"

	"github.com/sluice-dev/sluice/internal/limit"
)

// A strict window remembers when its tokens were taken, and rounds each time up. So a token is in use for at least
// per, and no interval of that length has more tokens than the limit. It rounds twice to fit into a State:
//
//   - Time passes in steps of per/48. A token returns 48 steps after the end of its step.
//   - Tokens form at most 63 batches, in the order of their use. The size of a batch is a power of two, so it is 1
//     below 64 tokens, and otherwise at most 1/32 of them. A batch has the step of its last token. The tokens
//     of an incomplete batch have the newest step.
//
// The batches are a string of bits, the oldest first: 1 is a batch, and 0 is the end of a step. For example, 11001
// means two batches two steps ago, and one in the newest step. Such a string has at most 63 + 48 bits.
//
// The first word of the state has the number of the newest step, and the third word the tokens. The string fills
// the second word, and then the upper bits of the third and of the first.
const (
	strictSteps = 48
	batchBits   = 6  // of the number of batches
	stepBits    = 49 // enough for all steps of MinPer
	tokenBits   = 32 // the highest count is above any quota
)

// history is a decoded state.
type history struct {
	step    int64 // the newest one
	tokens  uint64
	shift   int // a batch has 1<<shift tokens
	batches bitString
}

func historyOf(s State) history {
	tokens := s.third & (1<<tokenBits - 1)
	return history{
		step: int64(s.first & (1<<stepBits - 1)), tokens: tokens, shift: batchShift(tokens),
		batches: bitString{hi: s.first>>stepBits<<(64-tokenBits) | s.third>>tokenBits, lo: s.second},
	}
}

// state encodes a result of resize.
func (h history) state() State {
	if h.tokens == 0 {
		return State{}
	}
	return State{
		first:  h.batches.hi>>(64-tokenBits)<<stepBits | uint64(h.step),
		second: h.batches.lo,
		third:  h.batches.hi<<tokenBits | h.tokens,
	}
}

func batchShift(tokens uint64) int { return max(0, bits.Len64(tokens)-batchBits) }

// valid reports whether state could have made h.
func (h history) valid() bool {
	return uint64(h.batches.ones()) == h.tokens>>h.shift && h.batches.zeros() <= strictSteps
}

// at returns h without the tokens that have returned by a step. If the clock steps back, none have.
func (h history) at(step int64) history {
	passed := step - h.step
	if h.tokens == 0 || passed > strictSteps {
		return history{step: step}
	}
	for int64(h.batches.zeros())+passed > strictSteps {
		h.batches = h.batches.withoutFirst()
		h.tokens -= 1 << h.shift
	}
	return h
}

// resize returns h with another number of tokens. It adds tokens to the newest step, and removes the newest ones.
func (h history) resize(tokens uint64) history {
	next := history{step: h.step, tokens: tokens, shift: batchShift(tokens), batches: h.batches}
	if next.shift != h.shift || tokens < h.tokens {
		next.batches = bitString{}
		for old, counted := h.batches, uint64(0); old != (bitString{}); {
			counted = min(counted+1<<h.shift, tokens)
			rest := old.withoutFirst()
			next.batches = next.batches.fill(counted >> next.shift).shifted(old.zeros() - rest.zeros())
			old = rest
		}
	}
	next.batches = next.batches.fill(tokens >> next.shift)
	return next
}

// returnStep returns the step at whose beginning the oldest n tokens have returned.
func (h history) returnStep(n uint64) int64 {
	for ; n > 1<<h.shift && h.batches != (bitString{}); n -= 1 << h.shift {
		h.batches = h.batches.withoutFirst()
	}
	return h.step - int64(h.batches.zeros()) + strictSteps + 1
}

// stepAt returns the number of the step that contains now.
func (p *Params) stepAt(now limit.Instant) int64 {
	hi, lo := bits.Mul64(uint64(max(0, now)), strictSteps)
	step, _ := bits.Div64(hi, lo, p.per)
	return int64(step)
}

// stepStart returns the first instant of a step, or the highest instant.
func (p *Params) stepStart(step int64) limit.Instant {
	periods := uint64(step) / strictSteps
	steps := uint64(step) % strictSteps
	hi, lo := bits.Mul64(periods, p.per)
	rest := (steps*p.per + strictSteps - 1) / strictSteps
	if hi > 0 || lo > math.MaxInt64-rest {
		return limit.Never
	}
	return limit.Instant(lo + rest)
}

func (p *Params) usedStrict(s State, now limit.Instant) uint64 {
	return historyOf(s).at(p.stepAt(now)).tokens
}

func (p *Params) addStrict(s State, now limit.Instant, n uint64) State {
	step := p.stepAt(now)
	h := historyOf(s).at(step)
	if step > h.step {
		h.batches = h.batches.shifted(int(step - h.step))
		h.step = step
	}
	return h.resize(h.tokens + min(n, 1<<tokenBits-1-h.tokens)).state()
}

func (p *Params) refundStrict(s State, now limit.Instant, n uint64) State {
	h := historyOf(s).at(p.stepAt(now))
	return h.resize(h.tokens - min(n, h.tokens)).state()
}

func (p *Params) retryStrict(s State, now limit.Instant, cost uint64) limit.Span {
	h := historyOf(s).at(p.stepAt(now))
	if h.tokens+cost <= p.requests {
		return 0
	}
	return max(0, p.stepStart(h.returnStep(h.tokens+cost-p.requests)).Sub(now))
}

func (p *Params) idleStrict(s State) limit.Instant {
	h := historyOf(s)
	if h.tokens == 0 {
		return 0
	}
	if h.tokens&(1<<h.shift-1) == 0 { // the last batch is complete
		h.step -= int64(h.batches.trailingZeros())
	}
	return p.stepStart(h.step + strictSteps + 1)
}

// bitString is a string of up to 128 bits. It is empty, or begins with a 1.
type bitString struct{ hi, lo uint64 }

func (b bitString) ones() int { return bits.OnesCount64(b.hi) + bits.OnesCount64(b.lo) }

func (b bitString) zeros() int {
	if b.hi != 0 {
		return 64 + bits.Len64(b.hi) - b.ones()
	}
	return bits.Len64(b.lo) - b.ones()
}

func (b bitString) trailingZeros() int {
	if b.lo == 0 {
		return 64 + bits.TrailingZeros64(b.hi)
	}
	return bits.TrailingZeros64(b.lo)
}

// withoutFirst returns b from its second 1 on. B must not be empty.
func (b bitString) withoutFirst() bitString {
	if b.hi != 0 {
		return bitString{b.hi &^ (1 << (bits.Len64(b.hi) - 1)), b.lo}
	}
	return bitString{0, b.lo &^ (1 << (bits.Len64(b.lo) - 1))}
}

// shifted appends up to 64 zeros, unless b is empty.
func (b bitString) shifted(n int) bitString { return bitString{b.hi<<n | b.lo>>(64-n), b.lo << n} }

// fill appends ones until b has n of them.
func (b bitString) fill(n uint64) bitString {
	missing := int(n) - b.ones()
	b = b.shifted(missing)
	b.lo |= 1<<missing - 1
	return b
}
