package robustness

import (
	"fmt"
	"slices"
	"time"
)

// inject plays a fault, and adds it to the history.
func (r *runner) inject(f Fault) {
	size := len(r.enforcers)
	if !r.canPlay(f) {
		return
	}
	e := Event{Fault: f, Before: size, Fewest: size}
	switch {
	case f.Kind.hitsDatabase():
		r.injectOutage(f)
		return
	case f.Kind.hitsClock():
		r.injectClockFault(f)
		return
	case f.Kind == Restore:
		r.archive.Restore(r.selected(f.Node, 1)[0])
		return
	case f.Outage != "":
		r.playInOutage(&e)
	default:
		r.play(&e)
	}
	r.Events = append(r.Events, e)
}

// canPlay reports whether the pool is large enough for a fault, and whether a change of the policy changes anything.
func (r *runner) canPlay(f Fault) bool {
	switch f.Kind {
	case Split:
		return len(r.enforcers) >= 2
	case Link:
		return len(r.enforcers) >= 3
	case KillGuests:
		return len(r.guests) > 0
	case Restore:
		return r.Script.HasCredits()
	}
	return !f.changesPolicy() || r.version.after(f.Kind) != r.version
}

// play plays the fault of an event, and notes what has happened.
func (r *runner) play(e *Event) {
	f := e.Fault
	size := e.Before
	e.From = r.cluster.Now()
	lasts := millis(f.Millis)
	switch f.Kind {
	case Rollout:
		r.rollout(e)
	case Scale:
		r.scale(e)
	case Policy, Halve, Overrides:
		r.changePolicy(f)
	case Kill:
		e.Nodes = r.selected(f.Node, r.keepMajority(f.Count))
		r.crash(e, e.Nodes, nil)
	case Restart:
		e.Nodes = slices.Concat(r.selected(f.Node, size), r.guests)
		r.crash(e, e.Nodes[:size], r.guests)
	case KillGuests:
		e.Nodes = slices.Clone(r.guests[min(1, len(r.guests)-1):])
		r.crash(e, nil, e.Nodes)
	case Pause:
		e.Nodes = r.selected(f.Node, 1)
		r.pause(e, lasts)
	case Split:
		e.Nodes = r.selected(f.Node, r.keepMajority(min(f.Count, size/2)))
		r.cut(lasts, func(a, b int) bool { return slices.Contains(e.Nodes, a) != slices.Contains(e.Nodes, b) })
	case Link:
		e.Nodes = r.selected(f.Node, 2)
		r.cut(lasts, func(a, b int) bool { return slices.Contains(e.Nodes, a) && slices.Contains(e.Nodes, b) })
	}
	e.To = r.cluster.Now()
}

func (r *runner) pause(e *Event, lasts time.Duration) {
	if e.Avoided {
		r.avoided = e.Nodes
		r.wait(unreplicated) // for the calls that are on their way
	}
	r.cluster.Pause(e.Nodes[0], lasts)
	until := r.cluster.Now() + lasts
	if e.ScalesTo > 0 {
		r.wait(takeover)
		r.inject(Fault{Kind: Scale, Node: e.Node + 1, Count: e.ScalesTo})
	}
	r.waitUntil(until)
	r.avoided = nil
}

// selected returns some enforcers, beginning with the one at a position.
func (r *runner) selected(first, count int) (nodes []int) {
	for i := range min(count, len(r.enforcers)) {
		nodes = append(nodes, r.enforcers[(first+i)%len(r.enforcers)])
	}
	return nodes
}

// keepMajority returns how many enforcers a fault may hit instead of count. The laws expect that most running enforcers form a
// majority. But an enforcer that starts after a scale-down cannot know that some of its fixed peers have left, and counts them
// as unreachable.
func (r *runner) keepMajority(count int) int {
	listed := r.Script.Enforcers
	startedInSmallerPool := func(e Event) bool {
		startsEnforcers := e.Kind == Kill || e.Kind == Restart || e.Kind == Rollout || e.Kind == Scale && e.Count > e.Before
		return startsEnforcers && e.Before < listed
	}
	running := len(r.enforcers)
	if r.Script.Static && 2*count < running && slices.ContainsFunc(r.Events, startedInSmallerPool) {
		return min(count, running-listed/2-1)
	}
	return count
}

// rollout replaces the enforcers as a Deployment does. With storage or fixed peers, each enforcer keeps its
// name, so it has to stop before its successor starts.
func (r *runner) rollout(e *Event) {
	for i, old := range r.enforcers {
		if r.Script.Storage || r.Script.Static {
			e.Fewest = e.Before - 1
			r.stop(old)
			r.start(Enforcer, old)
			if e.RollsOut {
				r.await("the end of the hand-over", func() bool { return !slices.ContainsFunc(r.enforcers, r.storekeeper.HandsOver) })
			}
			continue
		}
		r.enforcers[i] = r.newNumber()
		r.start(Enforcer, r.enforcers[i])
		r.stop(old)
	}
}

// scale stops or starts enforcers. A fixed list of peers has no room for more than the first ones, and
// an enforcer that starts expects most of them to run, also while a rollout stops one.
func (r *runner) scale(e *Event) {
	if r.Script.Static {
		e.Count = max(e.Count, min(r.Script.Enforcers, r.Script.Enforcers/2+2))
	}
	if len(r.enforcers) > e.Count {
		leaving := r.selected(e.Node, len(r.enforcers)-e.Count)
		r.enforcers = slices.DeleteFunc(r.enforcers, func(node int) bool { return slices.Contains(leaving, node) })
		r.stop(leaving...)
		e.Fewest = e.Count
	}
	var joining []int
	for node := 0; len(r.enforcers) < e.Count && (!r.Script.Static || node < r.Script.Enforcers); node++ {
		switch {
		case !r.Script.Static:
			joining = append(joining, r.newNumber())
		case slices.Contains(r.enforcers, node):
			continue
		default:
			joining = append(joining, node)
		}
		r.enforcers = append(r.enforcers, joining[len(joining)-1])
	}
	e.Count = len(r.enforcers)
	r.start(Enforcer, joining...)
}

// awaitReclaim waits for the tokens that owners withhold while a fixed list of peers names enforcers that do not run.
func (r *runner) awaitReclaim() {
	if r.Script.Static && len(r.enforcers) < r.Script.Enforcers {
		r.waitUntil(r.Load.To + reclaimTime)
	}
}

// crash ends nodes, and starts them again when the event has lasted long enough.
func (r *runner) crash(e *Event, enforcers, guests []int) {
	if e.Orderly {
		r.stop(guests...)
		r.stop(enforcers...)
	} else {
		for _, node := range slices.Concat(enforcers, guests) {
			r.cluster.Kill(node)
		}
	}
	e.Fewest = e.Before - len(enforcers)
	r.wait(millis(e.Millis))
	if e.RollsOut {
		r.rollOutBeside(e)
	}
	if e.Volume == LateVolume {
		defer r.mountLate(enforcers)()
	} else if e.Volume != "" {
		r.cluster.SetVolume(enforcers[0], e.Volume)
		e.AwaitsVolume = e.Volume == OldVolume && r.anyEvent(e.start().widen(volumeWait, 0), (*Event).stopsAll)
	}
	for i, node := range enforcers {
		if i > 0 && e.Gap > 0 {
			r.wait(millis(e.Gap))
		}
		r.cluster.Start(node, Enforcer)
	}
	r.awaitState(Ready, "to be ready", enforcers)
	r.start(Guest, guests...)
	if e.Volume == OldVolume && e.Before == 1 && r.Script.Enforcers > 1 { // its volume names enforcers that will not return
		r.wait(volumeWait)
	}
}

func (r *runner) cut(lasts time.Duration, between func(a, b int) bool) {
	r.cluster.Cut(between)
	r.wait(lasts)
	r.cluster.Cut(nil)
}

// start starts nodes together, and waits until they are ready.
func (r *runner) start(role Role, nodes ...int) {
	for _, node := range nodes {
		r.cluster.Start(node, role)
	}
	r.awaitState(Ready, "to be ready", nodes)
}

// stop stops nodes together, and waits until they have ended.
func (r *runner) stop(nodes ...int) {
	for _, node := range nodes {
		r.cluster.Stop(node)
	}
	r.awaitState(Down, "to stop", nodes)
}

func (r *runner) awaitState(want State, what string, nodes []int) {
	r.await(fmt.Sprintf("nodes %v %s", nodes, what), func() bool {
		return !slices.ContainsFunc(nodes, func(node int) bool { return r.cluster.State(node) != want })
	})
}
