package scenario

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
)

// views runs faults on three nodes. It returns the log of the nodes since the start of the load,
// without requests.
func views(t *testing.T, later int, faults ...Fault) []string {
	t.Helper()
	var log []string
	s := Scenario{
		Name: "views", Nodes: 3, Later: later, Limit: PerSecond(1), Load: Constant(1), Spread: Uniform(),
		Duration: 20 * s1, Faults: faults,
	}
	if _, err := Run(s, stub{log: &log}.make, 1); err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, line := range log {
		if !strings.HasPrefix(line, "-") && !strings.Contains(line, " request ") {
			lines = append(lines, line)
		}
	}
	return lines
}

// expectLine fails the test unless the log has exactly one line with the given text of a node,
// within [from, to] seconds.
func expectLine(t *testing.T, log []string, from, to float64, node, text string) {
	t.Helper()
	n := 0
	for _, line := range log {
		var at float64
		var name string
		if _, err := fmt.Sscan(line, &at, &name); err != nil {
			t.Fatal(err)
		}
		if name == node && strings.HasSuffix(line, name+" "+text) && at >= from && at <= to {
			n++
		}
	}
	if n != 1 {
		t.Errorf("%d lines \"%s %s\" from %v to %v s, want 1:\n%s", n, node, text, from, to, strings.Join(log, "\n"))
	}
}

func TestNodesNoticeACrash(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Crash(1) }})
	for _, node := range []string{"a", "c"} {
		expectLine(t, log, 2.7, 2.75, node, "view a b(unreachable) c of 3")
		expectLine(t, log, 4, 4.05, node, "view a c of 3")
	}
	if len(log) != 4 {
		t.Errorf("log %q, want 4 lines", log)
	}
}

func TestNodesKeepARestartedNode(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Crash(1) }}, Fault{2500 * limit.Millisecond, func(p *Pool) { p.Boot(1) }})
	expectLine(t, log, 2.5, 2.5, "b", "view a b c of 3")
	for _, line := range log {
		if strings.Contains(line, "unreachable") || strings.Contains(line, "a c of") {
			t.Errorf("outdated view after the restart: %s", line)
		}
	}
}

func TestPlannedStopIsAnnounced(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Restart(1, 3*s1) }})
	expectLine(t, log, 2, 2, "b", "view a b(leaving) c of 3")
	expectLine(t, log, 2.3, 2.3, "b", "stops")
	expectLine(t, log, 5.3, 5.3, "b", "view a b c of 3")
	for _, node := range []string{"a", "c"} {
		expectLine(t, log, 2.05, 2.2, node, "view a b(leaving) c of 3")
		expectLine(t, log, 2.35, 2.5, node, "view a c of 3")
		expectLine(t, log, 5.35, 5.5, node, "view a b c of 3")
	}
}

func TestNewNodeIsAnnounced(t *testing.T) {
	log := views(t, 1, Fault{2 * s1, func(p *Pool) { p.Boot(2) }})
	expectLine(t, log, 2, 2, "c", "view a b c of 3")
	expectLine(t, log, 2.05, 2.2, "a", "view a b c of 3")
	expectLine(t, log, 2.05, 2.2, "b", "view a b c of 3")
}

func TestNodesNoticeASplitAndItsEnd(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Cut([]int{0}, []int{1, 2}) }}, Fault{12 * s1, (*Pool).Heal})
	expectLine(t, log, 2.7, 2.75, "a", "view a b(unreachable) c(unreachable) of 3")
	expectLine(t, log, 2.7, 2.75, "b", "view a(unreachable) b c of 3")
	for _, node := range []string{"a", "b", "c"} {
		expectLine(t, log, 12.7, 12.75, node, "view a b c of 3")
	}
}

func TestBrokenLinkIsHiddenByAThirdNode(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Break(0, 1) }}, Fault{4 * s1, func(p *Pool) { p.Break(0, 2) }}, Fault{12 * s1, (*Pool).Heal})
	for _, line := range log {
		if strings.HasPrefix(line, "2") && strings.Contains(line, "unreachable") {
			t.Errorf("unreachable, although a third node reaches both: %s", line)
		}
	}
	expectLine(t, log, 4.7, 4.75, "a", "view a b(unreachable) c(unreachable) of 3")
	expectLine(t, log, 4.7, 4.75, "b", "view a(unreachable) b c of 3")
	expectLine(t, log, 12.7, 12.75, "a", "view a b c of 3")
}

func TestNodesIgnoreAShortSplit(t *testing.T) {
	log := views(t, 0, Fault{2 * s1, func(p *Pool) { p.Cut([]int{0}) }}, Fault{2500 * limit.Millisecond, (*Pool).Heal})
	for _, line := range log {
		if strings.Contains(line, "unreachable") {
			t.Errorf("unreachable after a split of 500 ms: %s", line)
		}
	}
}

func TestRequestsGoToServingNodes(t *testing.T) {
	var log []string
	s := Scenario{
		Name: "requests", Nodes: 3, Limit: PerSecond(1000), Load: Constant(1), Spread: Weights(0, 1, 1), Duration: 8 * s1,
		Faults: []Fault{
			{s1, func(p *Pool) { p.Crash(1) }},
			{2 * s1, func(p *Pool) { p.Leave(2) }}, // receives requests for up to 200 ms more
			{3 * s1, func(p *Pool) { p.Boot(1) }},
			{5 * s1, func(p *Pool) { p.Pause(1, s1) }},
		},
	}
	if _, err := Run(s, stub{log: &log}.make, 1); err != nil {
		t.Fatal(err)
	}
	var perSecond [9]map[string]int
	for i := range perSecond {
		perSecond[i] = map[string]int{}
	}
	for _, line := range log {
		var at float64
		var name, verb string
		if _, err := fmt.Sscan(line, &at, &name, &verb); err == nil && verb == "request" {
			perSecond[int(at)][name]++
		}
	}
	for _, c := range []struct {
		second int
		node   string
		least  int
		most   int
		reason string
	}{
		{0, "b", 400, 600, "it has half of the load"},
		{1, "b", 0, 0, "it has crashed"},
		{1, "c", 850, 1150, "it takes over the load of b"},
		{2, "a", 700, 1000, "it is the only node after 50 to 200 ms"},
		{4, "b", 850, 1150, "it has restarted"},
		{4, "a", 0, 0, "its weight is 0"},
		{5, "b", 0, 0, "it is paused"},
		{6, "b", 1700, 2300, "it also decides the requests of the pause"},
	} {
		if got := perSecond[c.second][c.node]; got < c.least || got > c.most {
			t.Errorf("second %d, node %s: %d requests, want %d to %d, because %s", c.second, c.node, got, c.least, c.most, c.reason)
		}
	}
}
