package record

import (
	"encoding/binary"
	"math"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Level is what storage keeps of a counter without a record, so that its usage survives a restart. Of two copies, the one
// with fewer tokens left wins. Its binary form is
//
//	key (16 bytes), rule as in an entry, flags (1), at (8), three words of the state, unshared as a float (8) if the flags say so
type Level struct {
	Rule  *Rule // nil: nothing is stored
	State decide.State
	At    limit.Instant // of the last change

	// Unshared is the number of tokens, as of At, that clients have used at this enforcer and that no stored State contains. So
	// they are added to the level. Unless Own is set, they are the tokens that a Gossip counter has admitted without reporting
	// them to its owner (see account.Sample.Unreported).
	Unshared float64

	// Own means that Unshared has all usage at this enforcer. Earlier releases store their counts in that way.
	Own bool

	Local bool // the limit has sharing Local
}

// Source says how a LevelChange applies to a stored Level.
type Source uint8

// The sources.
const (
	Estimated Source = iota // a node's view of a shared counter: the lower level wins
	Known                   // replaces the stored Level
	AtOwner                 // the owner's level, which replaces State
	Charged                 // adds Unshared, and has the pool's usage in Used
)

// LevelChange is an update to the stored Level of a counter without a record.
type LevelChange struct {
	Level
	Key    limit.Key
	Source Source
	Used   limit.Amount
}

// Apply merges a change into l, the level that storage keeps for a counter. l may be the zero value. The effect depends on
// c.Source. An Estimated level counts only if it has fewer tokens left. A Known one replaces all of l, and one from the owner
// replaces l.State. A Charged change adds to l.Unshared, the tokens used here that l.State lacks.
func (l *Level) Apply(c *LevelChange) {
	if l.IsFuture(c.At) {
		*l = Level{}
	}
	l.advance(c.Rule, c.At, float64(c.Used)-c.Unshared)
	l.Local = c.Local
	switch c.Source {
	case Estimated:
		l.Lower(&c.Level)
		l.Unshared = c.Unshared
		l.Own = false
	case Known:
		*l = c.Level
	case AtOwner:
		l.State = c.State
	case Charged:
		l.Unshared += c.Unshared
		l.Own = true
	}
}

// Lower lowers l.State to match o if o has fewer tokens left. If l is empty or older than o, l first adopts o's rule and time.
func (l *Level) Lower(o *Level) {
	if l.Rule == nil || o.At > l.At {
		l.advance(o.Rule, o.At, 0)
	}
	mine := level{rule: l.Rule, state: l.State, at: l.At}
	mine.raise(level{rule: o.Rule, state: o.State, at: o.At})
	mine.convert(l.Rule, l.At)
	l.State = mine.state
}

// advance moves l forward to now, and converts it to rule. The argument used is the client's usage at all enforcers, or 0 if
// unknown. The higher that usage, the less of a bucket's refill goes to l.Unshared, the tokens used here that l.State lacks.
func (l *Level) advance(rule *Rule, now limit.Instant, used float64) {
	now = max(now, l.At)
	if l.Rule != nil {
		l.Unshared = l.unsharedAt(now, used)
		if l.Rule.Params != rule.Params {
			l.State = decide.Rescale(l.State, now, &l.Rule.Params, &rule.Params)
		}
	}
	l.Rule = rule
	l.At = now
}

// UnsharedAt returns how much of this enforcer's usage still has to be added to the stored state at now. That is l.Unshared
// less what has refilled, assuming that the client has used nothing since.
func (l *Level) UnsharedAt(now limit.Instant) limit.Amount {
	p := &l.Rule.Params
	tokens := limit.Amount(math.Round(l.Unshared))
	left := p.Used(p.Debit(decide.State{}, l.At, max(tokens, -tokens)), max(now, l.At))
	if tokens < 0 {
		return -left
	}
	return left
}

// unsharedAt estimates how much of the usage that l.State lacks (l.Unshared) still counts now, for a client that keeps sending
// requests. The argument used is the client's usage at all enforcers, or 0 if unknown: a bucket's refill is split among
// enforcers by their usage. A sliding window's tokens are assumed to be evenly spread.
func (l *Level) unsharedAt(now limit.Instant, used float64) float64 {
	p := &l.Rule.Params
	periods := float64(now.Sub(l.At)) / float64(p.Per())
	switch refill := periods * float64(p.Requests()); {
	case p.Slides():
		return l.Unshared * max(0, 1-periods)
	case p.Algorithm() == decide.Bucket && refill > 0:
		return l.Unshared * max(0, 1-refill/max(used+refill, math.Abs(l.Unshared)))
	case p.WindowEnd(l.At) <= now:
		return 0
	}
	return l.Unshared
}

// Ends returns when no token of the Level counts any more.
func (l *Level) Ends() limit.Instant {
	p := &l.Rule.Params
	return p.IdleAt(p.Debit(l.State, l.At, limit.Amount(math.Abs(math.Round(l.Unshared)))))
}

// The flags of a Level.
const withUnshared, ownFlag, localFlag = 1, 2, 4

// AppendLevel appends the binary form of a counter's key and Level.
func AppendLevel(b []byte, key limit.Key, l *Level) []byte {
	flags := flagIf(l.Unshared != 0, withUnshared) | flagIf(l.Own, ownFlag) | flagIf(l.Local, localFlag)
	b = append(append(wire.AppendKey(b, key), l.Rule.code...), flags)
	words := l.State.Words()
	b = appendUvarints(binary.BigEndian.AppendUint64(b, uint64(l.At)), words[:]...)
	if l.Unshared != 0 {
		b = binary.BigEndian.AppendUint64(b, math.Float64bits(l.Unshared))
	}
	return b
}

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// DecodeLevels calls f with each key and Level in b, as written by AppendLevel. It stops with ErrMalformed at invalid bytes.
func DecodeLevels(b []byte, f func(limit.Key, Level)) error {
	var d decoder
	for r := wire.NewReader(b); r.Len() > 0; {
		key := r.Key()
		rule := d.rule(&r)
		flags := r.Byte()
		l := Level{Rule: rule, At: limit.Instant(r.Uint64()), Own: flags&ownFlag != 0, Local: flags&localFlag != 0}
		words := [3]uint64{r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64), r.Uvarint(math.MaxUint64)}
		if flags&withUnshared != 0 {
			l.Unshared = math.Float64frombits(r.Uint64())
		}
		valid := !r.Failed() && rule != nil && l.At >= 0 && l.At <= maxTime && math.Abs(l.Unshared) <= maxExtendedTokens
		if valid && rule.unknown { // a level is of a short limit, so it would not outlast a rollback anyway
			continue
		}
		if valid {
			l.State, valid = rule.Params.StateOf(words)
		}
		if !valid {
			return ErrMalformed
		}
		f(key, l)
	}
	return nil
}
