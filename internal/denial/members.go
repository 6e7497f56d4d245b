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

// departures returns when enforcers have left the views of others, in order. Each departure is there once, at its first report.
func (c *Coverage) departures() (first []event) {
	all := map[event]bool{}
	for _, views := range c.views {
		slices.SortStableFunc(views, func(a, b view) int { return a.at.Compare(b.at) })
		for i, next := range views[1:] {
			if next.running == nil { // its enforcer may have restarted
				continue
			}
			for node := range views[i].running {
				if next.running[node] == "" {
					all[event{node, next.at}] = true
				}
			}
		}
	}
	for _, e := range inOrder(all) {
		if !slices.ContainsFunc(first, e.isSameEnd) {
			first = append(first, e)
		}
	}
	return first
}

// isSameEnd reports whether a stop or another departure may describe the same end of an enforcer as e.
func (e event) isSameEnd(other event) bool {
	return (other.node == e.node || other.node == "") && other.at.Sub(e.at).Abs() < noticeTime
}

// absentMembers returns the enforcers that were in the pool between two times, but have no line in the logs.
func (c *Coverage) absentMembers(from, to time.Time, departures []event) []string {
	logged := c.beginnings()
	lastSeen := map[string]time.Time{}
	for _, views := range c.views {
		for _, v := range views {
			for node, address := range v.running {
				hasLog := !logged[node].IsZero() || c.unnamed[address]
				if !hasLog && v.at.Before(to) && v.at.After(lastSeen[node]) {
					lastSeen[node] = v.at
				}
			}
		}
	}
	for _, e := range departures {
		if e.at.Before(from) && e.at.Add(noticeTime).After(lastSeen[e.node]) {
			delete(lastSeen, e.node)
		}
	}
	return slices.Sorted(maps.Keys(lastSeen))
}
