package clock

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
)

// An enforcer asks its peers for the time, and an Agreement draws the conclusions. It does no I/O.
//
// A starting enforcer takes the time of the running pool, and never moves it: it jumps ahead, or stands still until the pool has
// caught up. It stays out while its wall clock is far from that time, because one of the two is wrong.
//
// In the pool, the median of the enforcers' wall clocks is the right time. So one wrong clock changes nothing, and a correction
// of most clocks takes effect. Each Clock also keeps up with those of its peers, so that all begin a window together even
// while the pool is ahead of the right time.
//
// An answer was made at some time between the question and its arrival. So it gives a range for each of the peer's clocks, and a
// delay only makes that range wider. A Clock jumps to the early end of a range, and is ahead or wrong only beyond the late end.

const (
	// Tolerance is the largest difference between two clocks that is not an error. Larger: a start can be delayed for longer.
	// Smaller: enforcers do not start on machines without NTP.
	Tolerance = 30 * limit.Second

	// Interval is how often an enforcer asks one peer, and steers its Clock. Larger: after a suspension, it is behind for longer.
	Interval = limit.Second

	// RetryInterval is how often it asks while it may not join yet.
	RetryInterval = 250 * limit.Millisecond

	// precision is the lead with which an enforcer still joins at once. The pool then jumps by that much.
	precision = 2 * limit.Millisecond

	// memory is how long the answer of a peer counts that is not in the pool. Smaller: a refused enforcer begins a pool of its
	// own during a shorter network partition. Larger: it waits longer after an older one with a wrong clock was removed.
	memory = 30 * limit.Second
)

// ErrRestart means that the wall clock was far ahead, and is right now. A new Clock could join at once. This one first has to
// stand still for all that time.
var ErrRestart = errors.New("the clock of this machine has been set back: start this enforcer again, so that it can join its pool at once")

// errWait means that the enforcer may join in a moment.
var errWait = errors.New("comparing the clocks of the pool")

// Role says what the clocks of a peer mean to the others. The values are part of a Reading's format.
type Role uint8

// The roles.
const (
	Unknown  Role = iota // it tells no time, like release 0.9
	Starting             // it has not joined yet
	Member
	Guest // it follows the pool, and has no say
)

// Reading is an enforcer's answer to the question for its time.
type Reading struct {
	Role Role
	Time limit.Instant // of its Clock
	Lead limit.Span    // by which that is ahead of the right time
	Wall limit.Instant // of its machine
	Name string
}

// Sample is the Reading of a peer, with the times of the question and the answer by Clock.Monotonic.
type Sample struct {
	Reading
	Asked, Answered limit.Span
}

// bounds is a range of time.
type bounds struct{ early, late limit.Instant }

func exactly(t limit.Instant) bounds { return bounds{t, t} }

// ahead returns by how much b is ahead of o at least, or as a negative number behind. It is 0 if they overlap.
func (b bounds) ahead(o bounds) limit.Span {
	return max(0, b.early.Sub(o.late)) - max(0, o.early.Sub(b.late))
}

func isFar(difference limit.Span) bool { return difference > Tolerance || difference < -Tolerance }

// wall returns the peer's wall clock at some monotonic time.
func (s *Sample) wall(elapsed limit.Span) bounds {
	return bounds{s.Wall.Add(elapsed - s.Answered), s.Wall.Add(elapsed - s.Asked)}
}

// time returns the peer's Clock at some monotonic time. It may have begun to run slower since the answer.
func (s *Sample) time(elapsed limit.Span) bounds {
	since := elapsed - s.Answered
	return bounds{s.Time.Add(since - since/slowdown), s.Time.Add(elapsed - s.Asked)}
}

// accepted returns the wall clocks that are right in the eyes of the peer.
func (s *Sample) accepted(elapsed limit.Span) bounds {
	return bounds{s.time(elapsed).early.Add(-s.Lead), s.time(elapsed).late}
}

// median returns the middle of some ranges. With an even number, it spans both middle ones, so a tie moves no Clock.
func median(all []bounds) (middle bounds) {
	slices.SortFunc(all, func(a, b bounds) int { return cmp.Compare(a.early, b.early) })
	middle.early = all[(len(all)-1)/2].early
	slices.SortFunc(all, func(a, b bounds) int { return cmp.Compare(a.late, b.late) })
	middle.late = all[len(all)/2].late
	return middle
}

// Agreement steers the Clock of one enforcer or guest. It is safe for concurrent use.
type Agreement struct {
	clock *Clock
	name  string
	guest bool

	mu        sync.Mutex
	joined    bool
	samples   map[string]Sample // the latest of each peer, by address
	members   []string          // as in the last call of Steer
	refusal   error             // why a member has kept this enforcer out, or nil
	refusedAt limit.Span
	off       limit.Span // by how much its wall clock was ahead at the last call of Join, if that was too much
}

// NewAgreement returns the Agreement of an enforcer that has not joined yet. A Clock can have only one.
func NewAgreement(c *Clock, name string, guest bool) *Agreement {
	return &Agreement{clock: c, name: name, guest: guest, samples: map[string]Sample{}}
}

// Monotonic returns the time for a Sample.
func (a *Agreement) Monotonic() limit.Span { return a.clock.Monotonic() }

// Read returns the answer for a peer.
func (a *Agreement) Read() Reading {
	a.mu.Lock()
	defer a.mu.Unlock()
	wall, elapsed := a.clock.read()
	k := a.clock.course.Load()
	r := Reading{Role: Starting, Time: k.at(elapsed), Lead: k.leadAt(elapsed), Wall: wall, Name: a.name}
	if a.guest {
		r.Role = Guest
	} else if a.joined {
		r.Role = Member
	}
	return r
}

// Join takes the answers of the peers to a starting enforcer. It returns nil if the enforcer may join, and otherwise the reason
// why not: then ask again after RetryInterval. One answer of a Member is enough. Without any, the enforcer begins a pool.
func (a *Agreement) Join(answers []Sample) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.joined {
		return nil
	}
	wall, elapsed := a.clock.read()
	var err error
	switch i := slices.IndexFunc(answers, func(s Sample) bool { return s.Role == Member }); {
	case i >= 0:
		err = a.follow(wall, elapsed, &answers[i])
		a.refusal = err
		a.refusedAt = elapsed
	case a.refusal != nil && elapsed-a.refusedAt < memory:
		err = a.refusal
	default:
		err = a.begin(wall, elapsed, slices.DeleteFunc(slices.Clone(answers), func(s Sample) bool { return s.Role != Starting }))
	}
	a.joined = err == nil
	return err
}

// IsBrief reports whether an error of Join needs no attention, because it ends in a moment.
func IsBrief(err error) bool { return errors.Is(err, errWait) }

// follow brings a starting Clock to the time of a running pool. The wall clock of a guest does not matter, because it has no say.
func (a *Agreement) follow(wall limit.Instant, elapsed limit.Span, member *Sample) error {
	pool := member.time(elapsed)
	lead := a.clock.course.Load().at(elapsed).Sub(pool.late)
	off := exactly(wall).ahead(member.accepted(elapsed))
	a.off = 0
	if lead > precision {
		a.clock.steer(elapsed, 0, pool.early, true)
	}
	switch {
	case isFar(off) && (!a.guest || lead > Tolerance):
		return a.refuse(off, member.Name)
	case lead > Tolerance:
		return ErrRestart
	case lead > precision:
		return errWait
	}
	a.clock.steer(elapsed, pool.early, pool.late.Add(-member.Lead), false)
	return nil
}

// begin agrees on a time with the enforcers that start together with this one. If as many clocks are far ahead as behind, the
// earlier ones win, because they return no tokens too soon.
func (a *Agreement) begin(wall limit.Instant, elapsed limit.Span, others []Sample) error {
	if a.guest && len(others) > 0 {
		return errWait
	}
	all := append(others, Sample{Reading: Reading{Wall: wall}, Asked: elapsed, Answered: elapsed})
	slices.SortFunc(all, func(x, y Sample) int { return cmp.Compare(x.wall(elapsed).late, y.wall(elapsed).late) })
	middle := &all[(len(all)-1)/2]
	a.off = 0
	if off := exactly(wall).ahead(middle.wall(elapsed)); isFar(off) {
		a.refusal = a.refuse(off, middle.Name)
		a.refusedAt = elapsed
		return a.refusal
	}
	start := wall
	for i := range all {
		if s := &all[i]; !isFar(s.wall(elapsed).ahead(exactly(wall))) {
			start = max(start, s.Time) // a starting Clock may stand still
		}
	}
	if a.clock.course.Load().at(elapsed).Sub(start) > Tolerance+a.clock.stored {
		a.clock.steer(elapsed, 0, start, true)
		return ErrRestart
	}
	a.clock.steer(elapsed, start, wall, false)
	return nil
}

func (a *Agreement) refuse(off limit.Span, peer string) error {
	a.off = off
	return fmt.Errorf("the clock of this machine is %s that of %q, so this enforcer stays out of the pool: "+
		"correct the wrong clock, for example with NTP", Describe(off), peer)
}

// Describe returns a difference between clocks for a message, such as "2h0m0s ahead of".
func Describe(ahead limit.Span) string {
	if ahead < 0 {
		return fmt.Sprint(rounded(-ahead), " behind")
	}
	return fmt.Sprint(rounded(ahead), " ahead of")
}

func rounded(d limit.Span) time.Duration { return d.Duration().Round(time.Second) }

// Note takes the answer of the peer at an address, after this enforcer has joined. It reports whether the peer's wall clock is
// news, so that the other peers should be asked before the next Steer. Their last answers may be outdated too.
func (a *Agreement) Note(address string, s Sample) (isNews bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	old := a.samples[address]
	a.samples[address] = s
	moved := s.wall(s.Answered).ahead(old.wall(s.Answered))
	return s.Role == Member && (old.Role != Member || max(moved, -moved) > Interval)
}

// MayMeet reports whether this enforcer may form a pool with a peer that it has found. They may have started apart, each with its
// own time. A Starting peer checks that by itself.
func (a *Agreement) MayMeet(s Sample) bool {
	elapsed := a.clock.Monotonic()
	return s.Role != Member || !isFar(s.time(elapsed).ahead(exactly(a.clock.course.Load().at(elapsed))))
}

// Next returns the member to ask next, which is the one that was asked longest ago. Members must not be empty.
func (a *Agreement) Next(members []string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.MinFunc(members, func(x, y string) int { return cmp.Compare(a.samples[x].Asked, a.samples[y].Asked) })
}

// Steer corrects the Clock. Members has the addresses of the other enforcers that are in the pool and answer, without guests.
// Call it once in each Interval.
func (a *Agreement) Steer(members []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	wall, elapsed := a.clock.read()
	now := a.clock.course.Load().at(elapsed)
	a.members = members
	maps.DeleteFunc(a.samples, func(address string, s Sample) bool {
		return elapsed-s.Answered > memory && !slices.Contains(members, address)
	})
	var walls, times []bounds
	if !a.guest {
		walls = append(walls, exactly(wall))
		times = append(times, exactly(now))
	}
	for _, address := range members {
		if a.samples[address].Role != Member { // it votes for no change, because its Clock may be unable to follow
			walls = append(walls, exactly(now))
			times = append(times, exactly(now))
		}
	}
	for _, s := range a.samples {
		if s.Role == Member {
			walls = append(walls, s.wall(elapsed))
			times = append(times, s.time(elapsed))
		}
	}
	if len(walls) == 0 {
		return
	}
	right, usual := median(walls), median(times)
	earliest := right.early
	for address, s := range a.samples {
		isPeer := s.Role == Member && (a.guest || slices.Contains(members, address))
		if t := s.time(elapsed); isPeer && t.ahead(usual) <= Tolerance {
			earliest = max(earliest, t.early)
		}
	}
	a.clock.steer(elapsed, earliest, right.late, false)
}

// Wrong returns the enforcers whose time is far from that of this one's pool, by name, and by how much each is ahead. They
// include this enforcer if its wall clock is wrong, those that may not join, and those that have begun a pool of their own.
func (a *Agreement) Wrong() map[string]limit.Span {
	a.mu.Lock()
	defer a.mu.Unlock()
	wrong := map[string]limit.Span{}
	note := func(name string, off limit.Span) {
		if isFar(off) {
			wrong[name] = off
		}
	}
	if !a.joined {
		note(a.name, a.off)
		return wrong
	}
	wall, elapsed := a.clock.read()
	k := a.clock.course.Load()
	now := k.at(elapsed)
	accepted := bounds{now.Add(-k.leadAt(elapsed)), now}
	if !a.guest {
		note(a.name, exactly(wall).ahead(accepted))
	}
	for address, s := range a.samples {
		if s.Role == Starting || s.Role == Member {
			if !slices.Contains(a.members, address) {
				note(s.Name, s.time(elapsed).ahead(exactly(now)))
			}
			note(s.Name, s.wall(elapsed).ahead(accepted))
		}
	}
	return wrong
}
