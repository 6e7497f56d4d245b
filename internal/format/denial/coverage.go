package denial

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// The messages of an enforcer that show which logs there should be.
const starting, stopped, poolChanged = "starting", "stopped", "pool changed"

const (
	// replacementTime is the longest time between the stop of a pod and the start of the one that replaces it, in either order.
	replacementTime = 15 * time.Minute

	// restartTime is the longest time for which Kubernetes waits before it restarts a crashed container.
	restartTime = 5 * time.Minute

	// kubectlTail is the number of lines that kubectl logs prints of each pod if it has a selector.
	kubectlTail = 10
)

// exportLimits are the numbers of lines at which the tools of log stores stop by default.
var exportLimits = []int{30, 100, 500, 1000, 5000, 10_000}

// Source is the part of an input that a line is from. Pod is the prefix of kubectl logs, or "".
type Source struct{ File, Pod string }

// Coverage finds out which pods and times some logs lack. Make one with NewCoverage.
type Coverage struct {
	// Began and Ended are the times of the oldest and the newest line of any kind.
	Began, Ended time.Time

	sources       map[Source]*sourceLog
	starts, stops map[event]bool
	silent        map[event]bool         // the starts without a log of denials
	lineTimes     map[string][]time.Time // by enforcer

	expected int               // the largest size that the pool should have had
	views    map[string][]view // by the address of the enforcer that has logged them
	unnamed  map[string]bool   // the addresses whose lines lack a name, as in release 0.4
}

// event is the start or the stop of an enforcer. Lines of an old log may not name the one that stops.
type event struct {
	node string
	at   time.Time // in UTC
}

// sourceLog describes the lines of one Source.
type sourceLog struct {
	lines int
	began time.Time
	nodes map[string]*nodeLog

	lastNode string
	merged   bool // the lines of its enforcers alternate, so it is an export of all of them for the same time
}

// nodeLog describes the lines in a sourceLog that name one enforcer.
type nodeLog struct {
	began time.Time
	lines int
}

// NewCoverage returns a Coverage without lines.
func NewCoverage() *Coverage {
	return &Coverage{
		sources: map[Source]*sourceLog{}, starts: map[event]bool{}, stops: map[event]bool{},
		views: map[string][]view{}, unnamed: map[string]bool{}, silent: map[event]bool{}, lineTimes: map[string][]time.Time{},
	}
}

// Add takes the next line of a source.
func (c *Coverage) Add(from Source, e Entry) {
	if e.Time.IsZero() {
		return
	}
	c.Began = earlier(c.Began, e.Time)
	end := e.Time
	if e.Sum != nil {
		end = e.Sum.Last
	}
	if end.After(c.Ended) {
		c.Ended = end
	}
	node := e.Fields["node"]
	switch {
	case e.Message == Message:
	case e.Message == starting && node != "":
		c.starts[event{node, e.Time.UTC()}] = true
		if e.Fields["denial_log"] == "false" {
			c.silent[event{node, e.Time.UTC()}] = true
		}
	case e.Message == stopped:
		c.stops[event{node, e.Time.UTC()}] = true
	case e.Message == poolChanged:
		expected, _ := strconv.Atoi(e.Fields["expected"]) // 0 claims nothing
		c.expected = max(c.expected, expected)
		address := e.Fields["self"]
		c.views[address] = append(c.views[address], viewOf(e))
		c.unnamed[address] = c.unnamed[address] || node == ""
	default:
		node = "" // it may be that of a peer
	}
	if c.sources[from] == nil {
		c.sources[from] = &sourceLog{nodes: map[string]*nodeLog{}}
	}
	c.sources[from].add(node, e.Time)
	if node != "" {
		c.lineTimes[node] = append(c.lineTimes[node], e.Time)
	}
}

func (s *sourceLog) add(node string, at time.Time) {
	s.lines++
	s.began = earlier(s.began, at)
	if node == "" {
		return
	}
	n := s.nodes[node]
	if n == nil {
		n = &nodeLog{}
		s.nodes[node] = n
	} else if node != s.lastNode {
		s.merged = true
	}
	s.lastNode = node
	n.began = earlier(n.began, at)
	n.lines++
}

// earlier returns the earlier of two times. The first may be zero for none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}

// Gaps returns a sentence for each sign that the logs lack lines between two times. Show formats a time.
func (c *Coverage) Gaps(from, to time.Time, show func(time.Time) string) (gaps []string) {
	began := c.beginnings()
	arrivals, departures := c.changes()
	stops := inOrder(c.stops)
	crashes := slices.DeleteFunc(departures, func(e event) bool { return slices.ContainsFunc(stops, e.isSameEnd) })
	ends := slices.Concat(stops, crashes)
	absent := c.absentMembers(from, to, arrivals, ends)
	for _, node := range absent {
		gaps = append(gaps, node+" was in the pool at a time for which the logs have none of its lines: add that log")
	}
	for _, start := range inOrder(c.silent) {
		if start.at.Before(to) && c.runAround(start, ends).before.After(from) {
			gaps = append(gaps, fmt.Sprintf("%s ran without the log of denials from %s, so its denials are unknown", start.node, show(start.at)))
		}
	}
	for _, e := range crashes {
		if e.at.After(from) && e.at.Before(to.Add(noticeTime)) && !slices.Contains(absent, e.node) {
			gaps = append(gaps, fmt.Sprintf("%s left the pool at %s, but its log has no stop: add its later lines, unless it crashed and lost its last %v",
				e.node, show(e.at), Interval))
		}
	}
	if have := max(len(began), len(c.views)); have+len(absent) < c.expected {
		gaps = append(gaps, fmt.Sprintf("the pool had %d enforcers, but the logs are from %d: add those of the others", c.expected, have))
	}
	started := map[string]bool{}
	for start := range c.starts {
		started[start.node] = started[start.node] || !c.hasLinesBefore(start)
	}
	for _, node := range slices.Sorted(maps.Keys(began)) {
		if began[node].After(from.Add(Interval)) && !started[node] {
			gaps = append(gaps, fmt.Sprintf("the log of %s lacks its start, and begins at %s: add its earlier lines", node, show(began[node])))
		}
	}
	return slices.Concat(gaps, c.replacementGaps(from, to, crashes, show), c.cutExports(started))
}

// beginnings returns the time from which the logs have the lines of each enforcer.
func (c *Coverage) beginnings() map[string]time.Time {
	all := map[string]time.Time{}
	for source, s := range c.sources {
		if len(s.nodes) == 0 && source.Pod != "" {
			all[source.Pod] = earlier(all[source.Pod], s.began)
		}
		for node, n := range s.nodes {
			began := n.began
			if s.merged || len(s.nodes) == 1 {
				began = s.began
			}
			all[node] = earlier(all[node], began)
		}
	}
	return all
}

// replacementGaps pairs each start with a stop or a crash at about the same time. One without a partner hints at a pod whose log is missing.
func (c *Coverage) replacementGaps(from, to time.Time, crashes []event, show func(time.Time) string) (gaps []string) {
	stops := inOrder(c.stops)
	for _, start := range inOrder(c.starts) {
		if start.at.Before(from) { // it had no pod to replace in the time of interest
			continue
		}
		partner := slices.IndexFunc(stops, start.replaces)
		crash := slices.IndexFunc(crashes, func(e event) bool { return start.replaces(e) && c.hasLinesBefore(e) })
		switch {
		case partner >= 0:
			stops = slices.Delete(stops, partner, partner+1)
		case crash >= 0:
			crashes = slices.Delete(crashes, crash, crash+1)
		case !c.hasLinesBefore(start):
			gaps = append(gaps, fmt.Sprintf("%s started only at %s: add the log of the pod that it replaced, or of kubectl logs --previous",
				start.node, show(start.at)))
		case start.at.Before(to.Add(restartTime)):
			gaps = append(gaps, fmt.Sprintf("%s crashed before %s, and lost the denials of its last %v", start.node, show(start.at), Interval))
		}
	}
	for _, stop := range stops {
		if stop.at.After(from) && stop.at.Before(to) {
			gaps = append(gaps, fmt.Sprintf("%s stopped at %s: add the log of the pod that replaced it", cmp.Or(stop.node, "an enforcer"), show(stop.at)))
		}
	}
	return gaps
}

// replaces reports whether a start may belong to a stop.
func (e event) replaces(stop event) bool {
	if stop.node == e.node {
		return stop.at.Before(e.at)
	}
	return stop.at.Sub(e.at).Abs() < replacementTime
}

func inOrder(events map[event]bool) []event {
	return slices.SortedFunc(maps.Keys(events), func(a, b event) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.node, b.node)) })
}

func (c *Coverage) hasLinesBefore(e event) bool {
	return slices.ContainsFunc(c.lineTimes[e.node], e.at.After)
}

// cutExports reports the files that have just as many lines as a tool prints by default.
func (c *Coverage) cutExports(started map[string]bool) (gaps []string) {
	for source, s := range c.sources {
		lacksStart := len(s.nodes) == 0
		longest := 0
		for node, n := range s.nodes {
			lacksStart = lacksStart || !started[node]
			longest = max(longest, n.lines)
		}
		isTail := s.lines%kubectlTail == 0 || kubectlTail < s.lines && s.lines < kubectlTail*len(s.nodes)
		switch {
		case !lacksStart:
		case isTail && !s.merged && longest <= kubectlTail && (source.Pod == "" || s.lines == kubectlTail):
			gaps = append(gaps, fmt.Sprintf("%s seems to have only the last %d lines of a pod: add --tail=-1 to kubectl logs", source.File, kubectlTail))
		case slices.Contains(exportLimits, s.lines):
			gaps = append(gaps, fmt.Sprintf("%s has exactly %d lines: raise the limit of the export", source.File, s.lines))
		}
	}
	slices.Sort(gaps)
	return slices.Compact(gaps)
}
