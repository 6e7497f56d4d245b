package robustness

import (
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// Cluster runs enforcers. Nodes have numbers from 0. One goroutine calls all methods, and callbacks run in
// it during Advance.
type Cluster interface {
	// Epoch returns when the cluster was made, by the clocks of its nodes. Now returns the time since then.
	Epoch() time.Time
	Now() time.Duration

	// Advance lets some milliseconds pass.
	Advance()

	// SetPolicy gives the limits to all nodes, also to those that start later.
	SetPolicy([]policy.Limit)

	// Start starts a node that is Down. Stop ends one gracefully, and Kill at once. None of them waits.
	Start(node int, role Role)
	Stop(node int)
	Kill(node int)
	State(node int) State

	// Pause takes the CPU from a node for some time.
	Pause(node int, d time.Duration)

	// Cut drops all traffic between the nodes for which the function returns true. Nil repairs the network.
	Cut(func(a, b int) bool)

	// SaveVolume makes the copy that OldVolume restores. SetVolume changes the volume of a node that is Down.
	SaveVolume(node int)
	SetVolume(node int, v Volume)

	// Send makes a call to a node, fills in its result, and then calls done.
	Send(c *Call, done func())

	// Used returns how many tokens or slots of a limit the pool has counted for a client.
	Used(limit int, client string) int

	// Frames returns the number of frames that the running nodes have sent, without those of membership.
	Frames() uint64

	// Stalls returns the times at which the machine ran nothing, and that no script asked for.
	Stalls() []Interval
}

// Role is what a node runs as.
type Role uint8

// The roles.
const (
	Enforcer Role = iota
	Guest
	PreviousRelease // an enforcer of the previous release
)

// State is the state of a node.
type State uint8

// The states. Only Ready nodes get calls.
const (
	Down State = iota
	Starting
	Ready
	Stopping
)

// Interval is a stretch of time.
type Interval struct{ From, To time.Duration }

func (i Interval) contains(t time.Duration) bool { return i.From <= t && t <= i.To }
func (i Interval) overlaps(o Interval) bool      { return i.From <= o.To && o.From <= i.To }
func (i Interval) length() time.Duration         { return i.To - i.From }
func (i Interval) seconds() float64              { return i.length().Seconds() }

// intersect returns the time that is in both intervals. Its length is negative if they do not overlap.
func (i Interval) intersect(o Interval) Interval {
	return Interval{max(i.From, o.From), min(i.To, o.To)}
}

// widen returns the interval with more time before and after it.
func (i Interval) widen(before, after time.Duration) Interval {
	return Interval{i.From - before, i.To + after}
}

// Op is what a Call asks for.
type Op uint8

// The operations.
const (
	Check Op = iota
	Reserve
	Settle
	Reset // of the client, by an operator; only in scripts with a database
)

// Outcome is the answer to a Call.
type Outcome uint8

// The outcomes.
const (
	NoAnswer    Outcome = iota // the call may have had an effect
	Admitted                   // for Settle: done
	Denied                     // the answer says that the quota is exceeded
	Unavailable                // the answer says that the limit could not be checked
	Unknown                    // the hold to settle does not exist
)

// String returns the name of the outcome.
func (o Outcome) String() string {
	return [...]string{"no answer", "admitted", "denied", "unavailable", "unknown"}[o]
}

// CallTimeout is how long a client waits for an answer, unless its call has a Deadline.
const CallTimeout = 5 * time.Second

// Call is one call of a client, and its result.
type Call struct {
	Node     int
	Op       Op
	Client   string
	Limits   []int // positions in the script
	Cost     int
	Deadline time.Duration // that the caller tells the enforcer, as Envoy does; 0: none
	Wait     time.Duration // that the caller declares
	Timeout  time.Duration // of a reservation
	Hold     string        // result of Reserve, and argument of Settle

	// Priced sends the Cost to a limit of that kind: as the usage of a settlement, or else with the descriptor. Aborted
	// makes that settlement a response without a status.
	Priced, Aborted bool

	Interval
	Outcome    Outcome
	RetryAfter time.Duration // of a denial without a Deadline
	LostFrames int           // that a simulated network has dropped during the call

	// PaidByCredits has those of the Limits whose credits have paid. HidesPayer marks a denial that does not say that the credits
	// are used up: it names the quota, whichever of the two has denied.
	PaidByCredits []int
	HidesPayer    bool

	// Payers says for some Limits of a settlement who has the cost in the end. See Archive.NotePayers.
	Payers map[int]Payment

	unit     int     // of Cost, see Tokens
	terms    []Entry // that select the rate, see Entries
	number   int     // of that rate; 0 without terms
	client   *client
	releases *Call                 // for Settle: the Reserve
	timeouts []*Call               // that have waited out their deadlines, and may have affected this call; it may be one of them
	moved    []int                 // for Reserve: the Limits whose other payer has got the cost
	paidAt   map[int]time.Duration // for Reserve: when the cost at some Limits has last moved
	repeats  bool                  // for Settle: an earlier one has been answered
	drained  bool                  // a stopping node has ended the wait, and a proxy would ask another one
	audit    bool                  // the call belongs to the final audit
}

// describe says how a call has ended.
func (c *Call) describe() string {
	return fmt.Sprintf("client %s: %v by node %d at %v, after %v", c.Client, c.Outcome, c.Node, c.To, c.To-c.From)
}
