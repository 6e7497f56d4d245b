package denial

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Each enforcer logs the other members whenever the pool changes. That reveals pods whose own logs are missing or cut off.

// noticeTime is the longest time between the end of an enforcer and the line in which another one misses it.
const noticeTime = time.Minute

// clockDifference is by how much the clocks of two enforcers may differ.
const clockDifference = time.Second

// memberStates are the names of the states in text, in the order of their numbers in JSON.
var memberStates = []string{"Alive", "Leaving", "Unreachable"}

var runningEnforcer = regexp.MustCompile(`\{Name:(\S+) Address:(\S+) State:(?:Alive|Leaving) [^}]*Guest:false`)

// view has the addresses of the running enforcers that one line lists, by name. It is nil if the line lists no member at all.
type view struct {
	at      time.Time // in UTC
	running map[string]string
}

func viewOf(e Entry) view {
	v := view{at: e.Time.UTC()}
	if strings.Contains(e.Fields["members"], "{") {
		v.running = map[string]string{}
	}
	for _, m := range runningEnforcer.FindAllStringSubmatch(e.Fields["members"], -1) {
		v.running[m[1]] = m[2]
	}
	return v
}

// membersAsText converts the members in a line of JSON to their form in a line of text.
func membersAsText(members []any) string {
	var text strings.Builder
	for _, item := range members {
		m, _ := item.(map[string]any)
		state := fmt.Sprint(m["State"])
		for number, name := range memberStates {
			if state == fmt.Sprint(number) {
				state = name
			}
		}
		fmt.Fprintf(&text, "{Name:%v Address:%v State:%s Guest:%v}", m["Name"], m["Address"], state, m["Guest"])
	}
	return text.String()
}

// changes returns when enforcers have entered and left the views of others, in order. Each departure is there once, at its first
// report. The arrivals omit enforcers whose lines have no names.
func (c *Coverage) changes() (arrivals, departures []event) {
	entered := map[event]bool{}
	left := map[event]bool{}
	for _, views := range c.views {
		slices.SortStableFunc(views, func(a, b view) int { return a.at.Compare(b.at) })
		var last view
		for _, v := range views {
			for node, address := range v.running {
				if last.running[node] == "" && !c.unnamed[address] {
					entered[event{node, v.at}] = true
				}
			}
			for node := range last.running {
				if v.running != nil && v.running[node] == "" { // an enforcer that lists no member may have restarted
					left[event{node, v.at}] = true
				}
			}
			last = v
		}
	}
	for _, e := range inOrder(left) {
		if !slices.ContainsFunc(departures, e.isSameEnd) {
			departures = append(departures, e)
		}
	}
	return inOrder(entered), departures
}

// isSameEnd reports whether a stop or another departure may describe the same end of an enforcer as e.
func (e event) isSameEnd(other event) bool {
	return (other.node == e.node || other.node == "") && other.at.Sub(e.at).Abs() < noticeTime
}

// run is the life of one process of an enforcer. A pod of a StatefulSet keeps its name over many runs.
type run struct{ after, before time.Time }

// runAround returns the run in which an event lies. Ends has the stops and crashes.
func (c *Coverage) runAround(e event, ends []event) run {
	r := run{before: e.at.AddDate(100, 0, 0)}
	for _, end := range ends {
		switch {
		case end.node != e.node:
		case end.at.After(e.at):
			r.before = earlier(r.before, end.at.Add(time.Nanosecond)) // the line of a stop belongs to its run
		case end.at.After(r.after):
			r.after = end.at
		}
	}
	for start := range c.starts {
		if start.node == e.node && start.at.After(e.at.Add(clockDifference)) {
			r.before = earlier(r.before, start.at)
		}
	}
	return r
}

func (r run) contains(t time.Time) bool { return t.After(r.after) && t.Before(r.before) }

// absentMembers returns the enforcers that were in the pool between two times, in a run of which the logs have no line.
func (c *Coverage) absentMembers(from, to time.Time, arrivals, ends []event) []string {
	absent := map[string]bool{}
	for _, e := range arrivals {
		r := c.runAround(e, ends)
		if e.at.Before(to) && r.before.After(from) && !slices.ContainsFunc(c.lineTimes[e.node], r.contains) {
			absent[e.node] = true
		}
	}
	return slices.Sorted(maps.Keys(absent))
}
