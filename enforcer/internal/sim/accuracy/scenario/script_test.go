package scenario

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/sluice-dev/sluice/internal/limit"
)

// The scripts in testdata are examples of the behaviour of a pool. Each command is followed by its
// output. To write new output into them, run
//
//	go test ./enforcer/internal/sim/accuracy/scenario -run Script -rewrite
//
// The nodes are named a, b and so on. These commands print something:
//
//	offer node=a n=10              sends n requests at once, and prints how many were admitted
//	load rate=500 for=2s [on=a,b]  sends random requests, and prints how many each node admitted
//	levels                         prints how many tokens each node would still admit
//	traffic                        prints each node's frames and bytes per second since the last call
//
// These do not:
//
//	pool nodes=3 rate=100 per=1s [burst=100] [algorithm=FixedWindow] [seed=1] [loss=.1]
//	     [delay=1ms..5ms]          starts a new pool and runs it for 5 s
//	run 100ms                      advances the time
//	cut a,b                        splits the network between these nodes and the others
//	heal                           ends the split
//	crash a                        ends a node without notice
//	boot a                         starts a node that is down
//	leave a                        ends a node as planned
//	restart a down=1s              the same, and starts it again
//	pause a for=1s                 stalls a node
//	clock a offset=10ms drift=100ppm
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := &script{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			s.t = t
			s.data = d
			s.out = strings.Builder{}
			s.run()
			if s.pool != nil {
				if err := errors.Join(s.pool.errs...); err != nil {
					t.Fatal(err)
				}
			}
			return s.out.String()
		})
	})
}

// script is the state of a running script.
type script struct {
	t    *testing.T
	data *datadriven.TestData // the current command
	out  strings.Builder
	pool *Pool

	trafficAt limit.Instant // time of the last traffic command
	sent      []uint64      // frames and bytes of each node at that time
}

func (s *script) printf(format string, args ...any) { fmt.Fprintf(&s.out, format+"\n", args...) }

func (s *script) fail(format string, args ...any) {
	s.t.Helper()
	s.data.Fatalf(s.t, format, args...)
}

func (s *script) run() {
	command := s.data.Cmd
	if s.pool == nil && command != "pool" {
		s.fail("the first command must be pool")
	}
	commands := map[string]func(){
		"pool": s.open, "offer": s.offer, "load": s.load, "levels": s.levels, "traffic": s.traffic,
		"run":     func() { s.pool.Run(s.span(s.argument())) },
		"cut":     func() { s.pool.Cut(s.nodes(s.argument())) },
		"heal":    func() { s.pool.Heal() },
		"crash":   func() { s.pool.Crash(s.node(s.argument())) },
		"boot":    func() { s.pool.Boot(s.node(s.argument())) },
		"leave":   func() { s.pool.Leave(s.node(s.argument())) },
		"restart": func() { s.pool.Restart(s.node(s.argument()), s.span(s.value("down", "1s"))) },
		"pause":   func() { s.pool.Pause(s.node(s.argument()), s.span(s.value("for", ""))) },
		"clock": func() {
			drift := strings.TrimSuffix(s.value("drift", "0ppm"), "ppm")
			s.pool.members[s.node(s.argument())].node.SetClock(s.span(s.value("offset", "0s")), s.number(drift)/1e6)
		},
	}
	f := commands[command]
	if f == nil {
		s.fail("unknown command %q", command)
	}
	f()
}

// argument returns the first argument of the command, which has no name.
func (s *script) argument() string {
	if len(s.data.CmdArgs) == 0 || len(s.data.CmdArgs[0].Vals) > 0 {
		s.fail("%s needs an argument", s.data.Cmd)
	}
	return s.data.CmdArgs[0].Key
}

// value returns a named argument, or its default. If the default is empty, the argument is
// required.
func (s *script) value(name, fallback string) string {
	for _, a := range s.data.CmdArgs {
		if a.Key == name && len(a.Vals) == 1 {
			return a.Vals[0]
		}
	}
	if fallback == "" {
		s.fail("%s needs %s=", s.data.Cmd, name)
	}
	return fallback
}

func (s *script) span(text string) limit.Span {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.fail("%v", err)
	}
	return limit.Span(d)
}

func (s *script) number(text string) float64 {
	x, err := strconv.ParseFloat(text, 64)
	if err != nil {
		s.fail("%v", err)
	}
	return x
}

func (s *script) node(name string) int {
	i := slices.IndexFunc(s.pool.members, func(m *member) bool { return m.name == name })
	if i < 0 {
		s.fail("there is no node %q", name)
	}
	return i
}

func (s *script) nodes(names string) []int {
	var all []int
	for name := range strings.SplitSeq(names, ",") {
		all = append(all, s.node(name))
	}
	return all
}

// open implements the command pool.
func (s *script) open() {
	spec := &Scenario{
		Name: s.data.Pos, Nodes: int(s.number(s.value("nodes", "3"))), Load: Constant(1), Spread: Uniform(), Duration: s1,
		Limit: Limit{
			Algorithm: s.value("algorithm", "TokenBucket"), Requests: int64(s.number(s.value("rate", ""))),
			Per: s.span(s.value("per", "1s")), Burst: int64(s.number(s.value("burst", "0"))),
		},
	}
	spec.Network.Loss = s.number(s.value("loss", "0"))
	least, most, _ := strings.Cut(s.value("delay", "1ms..5ms"), "..")
	spec.Network.Min, spec.Network.Max = s.span(least), s.span(most)
	pool, err := open(spec, Engine, uint64(s.number(s.value("seed", "1"))))
	if err != nil {
		s.fail("%v", err)
	}
	s.pool = pool
	s.sent = nil
	s.trafficAt = pool.Now()
}

// offer implements the command offer.
func (s *script) offer() {
	m := s.pool.members[s.node(s.value("node", ""))]
	if m.limiter == nil {
		s.fail("node %s is down", m.name)
	}
	n := int(s.number(s.value("n", "1")))
	before := m.admitted
	for range n {
		s.pool.arrive(m, 0)
	}
	s.printf("admitted %d of %d", m.admitted-before, n)
}

// load implements the command load.
func (s *script) load() {
	p := s.pool
	rate := s.number(s.value("rate", ""))
	d := s.span(s.value("for", ""))
	weights := make([]float64, len(p.members))
	for i := range weights {
		weights[i] = 1
	}
	if on := s.value("on", "all"); on != "all" {
		clear(weights)
		for name := range strings.SplitSeq(on, ",") {
			weights[s.node(name)] = 1
		}
	}
	p.scenario.Load = Constant(rate / p.scenario.Limit.Rate())
	p.scenario.Spread = Weights(weights...)
	p.source.until = d
	p.source.period = -1
	var requests, admitted []int64
	for _, m := range p.members {
		requests = append(requests, m.requests)
		admitted = append(admitted, m.admitted)
	}
	p.source.start()
	p.Run(d)
	var allRequests, allAdmitted int64
	for i, m := range p.members {
		allRequests += m.requests - requests[i]
		allAdmitted += m.admitted - admitted[i]
	}
	s.printf("admitted %d of %d", allAdmitted, allRequests)
	for i, m := range p.members {
		if m.requests > requests[i] {
			s.printf("  %s %d of %d", m.name, m.admitted-admitted[i], m.requests-requests[i])
		}
	}
}

// levels implements the command levels.
func (s *script) levels() {
	var all []string
	for i, level := range s.pool.Levels(0) {
		text := fmt.Sprint(level)
		if level < 0 {
			text = "down"
		}
		all = append(all, s.pool.members[i].name+" "+text)
	}
	s.printf("%s", strings.Join(all, "  "))
}

// traffic implements the command traffic.
func (s *script) traffic() {
	if s.sent == nil {
		s.sent = make([]uint64, 2*len(s.pool.members))
	}
	span := seconds(s.pool.Now().Sub(s.trafficAt))
	s.trafficAt = s.pool.Now()
	for i, m := range s.pool.members {
		t := m.node.Traffic()
		if span > 0 {
			s.printf("%s %.0f frames/s %.0f bytes/s", m.name, math.Round(float64(t.FramesOut-s.sent[2*i])/span), math.Round(float64(t.BytesOut-s.sent[2*i+1])/span))
		}
		s.sent[2*i] = t.FramesOut
		s.sent[2*i+1] = t.BytesOut
	}
}
