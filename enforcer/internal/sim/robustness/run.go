package robustness

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// The phases of a run.
const (
	warmUp   = 4 * time.Second           // of load before the first fault
	recovery = aftermath + time.Second/2 // of load after each fault
	idleTime = 5 * time.Second           // without calls, until the pool must be nearly quiet
	fadeTime = 30 * time.Second          // after that, until it may send only heartbeats
	listen   = 2 * time.Second           // in which its frames are counted

	// reclaimTime is how long an absent enforcer may withhold the tokens of an Exact quota.
	reclaimTime = time.Minute

	// maxWait bounds the wait for a node that starts or stops, and for open calls.
	maxWait = 30 * time.Second
)

// History is what happened in a run.
type History struct {
	Script Script
	Events []Event
	Stalls stall.Stalls
	Epoch  time.Time // all other times count from it
	Load   Interval  // from the end of the lead-in to the last call of the clients

	// IdleFrames is what the Nodes sent per second after idleTime, and LastFrames after at most fadeTime more.
	IdleFrames, LastFrames float64
	Nodes                  int

	// Outages are the faults of the database. Usage is its view after the load, which has only the hashes of the Keyless.
	Outages []Outage
	Usage   map[Payer]int64
	Keyless []Payer

	clients  []*client
	crowd    []crowdMember
	changes  []change
	problems []string // of the run itself, such as a node that does not become ready
	untimely []string // see Timely

	// The state of the checks.
	accounts  []*account
	byPeriod  []*account // the same calls, see splitByPeriod
	explained explained
	search    *excuseSearch // nil outside NeededExcuses
}

// Event is a fault as it happened. It lasts until the pool has recovered.
type Event struct {
	Fault
	Interval
	Nodes []int // that crashed, paused or were cut off

	// Before is the number of enforcers at its beginning. Fewest is the lowest number that ran during it.
	Before, Fewest int

	// AwaitsVolume means that a volume from before a recent stop of all enforcers returns. The pool waits until it is loaded.
	AwaitsVolume bool

	outage Outage // if the fault has one
}

// runner plays one script.
type runner struct {
	*History
	cluster  Cluster
	database Database // nil unless the script has one
	calendar Calendar // nil unless the cluster is one
	archive  Archive  // the same

	storekeeper Storekeeper // the same

	rand    *rand.Rand
	version version // of the policy

	faultAt     time.Duration // when the latest fault began; 0 before the first one
	isLastFault bool
	playedUntil time.Duration // see playMilestones

	enforcers, guests []int // numbers of the nodes that the pool should have
	avoided           []int // nodes that get no calls, although they are ready
	numbers           int   // of nodes so far
	loading           bool  // the clients send calls
	open              int   // calls without an answer
	releases          []release
}

// release is a reservation that its client will settle.
type release struct {
	reserve *Call
	cost    int
	at      time.Duration
	repeats bool // the client has an answer, and settles again
}

// Run plays a script.
func Run(s Script, c Cluster) *History {
	r := &runner{History: &History{Script: s, Epoch: c.Epoch()}, cluster: c, rand: rand.New(rand.NewPCG(s.Seed, 1)), version: firstVersion}
	if s.Database {
		r.database, _ = c.(Database)
	}
	if r.database == nil && (s.Database || slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.Kind.hitsDatabase() || f.Outage != "" })) {
		r.problems = []string{`the script needs a database: give it "database":true, and run it with real enforcers`}
		return r.History
	}
	r.calendar, _ = c.(Calendar)
	if len(s.Milestones) > 0 && (r.calendar == nil || s.Crowd+s.CrowdSlots > 0) {
		r.problems = []string{"the script has milestones: run it in virtual time, and without a crowd"}
		return r.History
	}
	r.archive, _ = c.(Archive)
	if (s.Checkpoints || s.HasCredits()) && r.calendar == nil {
		r.problems = []string{"the script has checkpoints or credits: run it in virtual time"}
		return r.History
	}
	r.storekeeper, _ = c.(Storekeeper)
	if r.storekeeper == nil && (s.OwnSeeds || slices.ContainsFunc(s.Faults, func(f Fault) bool { return f.RollsOut || f.Volume == LateVolume })) {
		r.problems = []string{"the script has ownSeeds, rollsOut or late volumes: run it in virtual time"}
		return r.History
	}
	r.clients = clientsOf(&s, r.rand)
	c.SetPolicy(policyOf(&s, r.version, 0))
	r.startPool()
	r.runAhead()
	r.sendCrowd()
	r.Load.From = c.Now() + s.leadIn()
	r.loading = true
	r.wait(s.leadIn())
	if s.Database {
		r.saveDatabase()
	}
	r.waitUntil(r.Load.From + warmUp)
	for _, node := range r.enforcers {
		c.SaveVolume(node)
	}
	if s.HasCredits() {
		r.archive.BackUp()
	}
	for i, f := range s.Faults {
		r.waitUntil(r.Load.From + millis(f.At))
		r.faultAt = c.Now()
		r.isLastFault = i == len(s.Faults)-1
		r.inject(f)
		r.wait(recovery)
	}
	r.awaitMilestones()
	if slices.ContainsFunc(s.Limits, func(l Limit) bool { return l.isRate() || l.Overrun }) {
		r.wait(calmTime)
	}
	r.Load.To = c.Now()
	r.loading = false
	r.await("the last calls", func() bool {
		return r.open == 0 && !slices.ContainsFunc(r.releases, func(x release) bool { return x.at < forever })
	})
	r.measureIdleTraffic()
	if s.Database {
		r.readUsage()
	}
	r.awaitReclaim()
	r.audit()
	if s.HasCredits() {
		r.archive.NotePayers()
	}
	for _, s := range c.Stalls() {
		r.Stalls = append(r.Stalls, stall.Interval(s))
	}
	return r.History
}

func (r *runner) startPool() {
	role := Enforcer
	if r.Script.Previous {
		role = PreviousRelease
	}
	for range r.Script.Enforcers {
		r.enforcers = append(r.enforcers, r.newNumber())
	}
	r.start(role, r.enforcers...)
	for range r.Script.Guests {
		r.guests = append(r.guests, r.newNumber())
	}
	r.start(Guest, r.guests...)
	r.wait(2 * time.Second) // nodes that start together may still agree on the hash seed
	if len(r.Script.Milestones) > 0 {
		r.waitUntil(startTime)
	}
}

func (r *runner) newNumber() int {
	r.numbers++
	return r.numbers - 1
}

func (r *runner) measureIdleTraffic() {
	r.Nodes = len(r.enforcers) + len(r.guests)
	r.wait(idleTime)
	r.IdleFrames = r.framesPerSecond()
	r.LastFrames = r.IdleFrames
	for until := r.cluster.Now() + fadeTime; r.LastFrames > r.heartbeats() && r.cluster.Now() < until; {
		r.LastFrames = r.framesPerSecond()
	}
}

func (r *runner) framesPerSecond() float64 {
	began := r.cluster.Now()
	before := r.cluster.Frames()
	r.wait(listen)
	return float64(r.cluster.Frames()-before) / (r.cluster.Now() - began).Seconds()
}

// wait lets time pass.
func (r *runner) wait(d time.Duration) { r.waitUntil(r.cluster.Now() + d) }

func (r *runner) waitUntil(t time.Duration) {
	for r.cluster.Now() < t {
		r.step()
	}
}

// await lets time pass until a condition holds.
func (r *runner) await(what string, done func() bool) {
	for until := r.cluster.Now() + maxWait; !done(); r.step() {
		if r.cluster.Now() > until {
			r.problems = append(r.problems, fmt.Sprintf("waited %v for %s", maxWait, what))
			return
		}
	}
}

// step sends the calls that are due, and lets some milliseconds pass.
func (r *runner) step() {
	r.playMilestones()
	ready := r.ready()
	r.watchClocks(ready)
	now := r.cluster.Now()
	if len(ready) > 0 {
		r.releases = slices.DeleteFunc(r.releases, func(x release) bool {
			if x.at <= now {
				r.settle(x, pick(r.rand, ready...))
			}
			return x.at <= now
		})
		if r.loading {
			r.sendRequests(now-r.Load.From, ready)
		}
	}
	r.cluster.Advance()
}

// sendRequests sends the requests that are due, at a time since the load began.
func (r *runner) sendRequests(now time.Duration, ready []int) {
	for _, c := range r.clients {
		if c.sendsBursts() {
			for range c.dueInBursts(now, r.version) {
				r.request(c, c.route(ready, r.rand), 1)
			}
		} else if cost := c.due(now, r.rand); cost > 0 {
			if c.saves != savesNothing {
				cost = r.costOfSaver(c, now)
			}
			for range 1 + c.further {
				r.request(c, c.route(ready, r.rand), cost)
			}
		}
	}
}

// ready returns the nodes that get calls.
func (r *runner) ready() (nodes []int) {
	for node := range r.numbers {
		if r.cluster.State(node) == Ready && !slices.Contains(r.avoided, node) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// request sends one request of a client, in the way that its limits need.
func (r *runner) request(c *client, node, cost int) {
	call := &Call{Node: node, Client: c.name, Limits: c.limits, Cost: cost, Deadline: c.deadline, Wait: r.Script.maxWaitOf(c), client: c}
	if c.visits {
		call.Client = fmt.Sprint(c.name, "-", c.sent)
	}
	switch kind := r.Script.Limits[c.limits[0]].Kind; {
	case kind == Always:
		call.Cost = 0
		r.send(call, func() {
			if call.Outcome == Admitted {
				r.send(&Call{Node: node, Client: c.name, Limits: c.limits, Cost: cost, client: c}, func() {})
			}
		})
	case c.parallel == 0:
		r.adjust(c, call)
		r.send(call, func() {})
	default:
		call.Op = Reserve
		call.Timeout = cmp.Or(c.timeout, holdTimeout)
		call.Cost = cmp.Or(c.estimate, cost)
		c.open++
		r.send(call, func() {
			if call.Outcome == Admitted && c.quits != vanishes {
				r.releases = append(r.releases, release{reserve: call, cost: cost, at: call.To + c.keeps})
			} else {
				c.open--
			}
		})
	}
}

// settle sends a settlement, and repeats it until it has an answer. The client of a Budget sometimes repeats it
// after that too.
func (r *runner) settle(x release, node int) {
	c := x.reserve.client
	call := &Call{Node: node, Op: Settle, Client: c.name, Limits: x.reserve.Limits, Cost: x.cost, Hold: x.reserve.Hold, client: c, releases: x.reserve, repeats: x.repeats}
	call.Priced = slices.ContainsFunc(c.limits, func(i int) bool { return r.Script.Limits[i].readsUsage() })
	call.Aborted = c.quits == aborts
	r.send(call, func() {
		const repeatedPart = 4
		switch {
		case x.repeats:
			return
		case call.Outcome == Admitted || call.Outcome == Unknown:
			c.open--
			if !r.Script.Limits[c.limits[0]].settlesCosts() || r.rand.IntN(repeatedPart) != 0 {
				return
			}
			x.repeats = true
			x.at = call.To + pick(r.rand, 0, 300*time.Millisecond, 4*time.Second)
		default:
			x.at = call.To + 200*time.Millisecond
		}
		r.releases = append(r.releases, x)
	})
}

// send sends a call, and adds it to the history of its client.
func (r *runner) send(call *Call, done func()) {
	if call.client != nil {
		call.client.calls = append(call.client.calls, call)
		if call.client.changes.first > 0 && call.Op != Settle {
			r.subscribe(call)
		}
	}
	if r.Script.HasCredits() {
		call.terms = append(call.terms, Entry{CustomerEntry, call.Client})
	}
	r.open++
	call.unit = r.Script.Limits[call.Limits[0]].unit()
	r.cluster.Send(call, func() {
		r.open--
		call.drained = call.Wait > 0 && call.Outcome == Unavailable && r.cluster.State(call.Node) != Ready
		done()
	})
}
