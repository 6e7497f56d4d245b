package guest

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/engine/names"
	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// askEvery is the time between two questions. Larger: policies reach guests later. Smaller: more
	// messages.
	askEvery = time.Second

	// retryEvery is the time between two questions while a guest has no host, or many names to send. Larger: it
	// starts later.
	retryEvery = 50 * time.Millisecond

	// answerTimeout is how long a guest waits for its host, before it asks another one. Larger: a guest
	// starts later if its first host does not know it yet. Smaller: more questions on a slow network.
	answerTimeout = 300 * time.Millisecond

	// flushTimeout is how long a stopping guest tries to send its last usage. Larger: it stops later if
	// its host is gone.
	flushTimeout = 300 * time.Millisecond
)

// Options configure a Guest. All fields but Recent, Names, Denials and SetUnavailableStatus are required.
type Options struct {
	// State describes this enforcer.
	State func() report.Guest

	// Usage returns the totals since this enforcer started.
	Usage func() Usage

	// Clients returns the sampled clients of capacities, busiest first. The first call starts the sample.
	Clients func() []inspect.Share

	// Recent returns at most n of the clients that were lately denied or shown. The result is not nil.
	Recent func(n int) []inspect.RecentClient

	// Names has the names of this enforcer's clients. The Guest takes them.
	Names *names.Table

	// Denials has the sums for the log of the host.
	Denials Denials

	// SetUnavailableStatus gets HostOptions.UnavailableStatus with each answer of a host, before its policies.
	SetUnavailableStatus func(int)

	// Enforcers returns the names of the other enforcers that answer.
	Enforcers func() []string

	// Send sends a message to another enforcer, whose Host receives it.
	Send func(node string, message []byte) error

	Log *slog.Logger
}

// Denials are the denials of a guest, as package denials keeps them.
type Denials interface {
	Forward(on bool)
	Take() []denial.Sum
	Merge([]denial.Sum)
}

// Guest gets the policies of a pool from another enforcer. Make one with NewGuest.
type Guest struct {
	opts     Options
	answers  chan *answer
	received string // digest of the last policies
	host     string // "": none yet

	// referred are the enforcers that have no policies for guests.
	referred map[string]bool

	backlog   backlog
	names     nameSender
	confirmed atomic.Value // string: the enforcer that last answered as a host; only it gets usage
	sampling  bool         // that host has asked for clients
	recentAt  time.Time    // when a question last had Recent
}

// NewGuest returns a Guest that has received the policies with a digest before, or "".
func NewGuest(o Options, received string) *Guest {
	return &Guest{opts: o, answers: make(chan *answer, 1), received: received, referred: map[string]bool{}, names: nameSender{table: o.Names}}
}

// Receive handles a message of another enforcer. It returns false if the message is not an answer to a
// guest.
func (g *Guest) Receive(message []byte) bool {
	_, a, err := decode(message)
	if err != nil || a == nil {
		return false
	}
	select {
	case <-g.answers: // an old one
	default:
	}
	select {
	case g.answers <- a:
	default:
	}
	return true
}

// Run calls update for all new policies, until ctx ends. The error is that of policies that this
// enforcer cannot read.
func (g *Guest) Run(ctx context.Context, update func(*policy.Document, error)) {
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		wait := retryEvery
		if g.ask(ctx, update) {
			wait = askEvery
		}
		next.Reset(wait)
	}
}

// ask sends one question, and waits for its answer. It returns false if the next one should follow soon:
// the host has no policies for this guest, or does not answer, or more names wait.
func (g *Guest) ask(ctx context.Context, update func(*policy.Document, error)) bool {
	if !g.chooseHost() {
		return false
	}
	asked := g.host
	q := question{Guest: g.opts.State(), Received: g.received, Recent: g.dueRecent()}
	if g.confirmed.Load() == asked {
		q.Usage = g.backlog.take(g.opts.Usage)
		q.Names = g.names.next(false)
		q.Denials = g.takeDenials()
		if g.sampling {
			q.Clients = busiest(g.opts.Clients())
		}
	}
	if err := g.opts.Send(asked, q.encode()); err != nil {
		g.putBack(&q)
		g.host = ""
		return false
	}
	timeout := time.NewTimer(answerTimeout)
	defer timeout.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timeout.C:
			g.opts.Log.Info("this enforcer does not answer; asking another one for policies", "enforcer", asked)
			g.host = ""
			return false
		case a := <-g.answers:
			g.take(a, update)
			if a.Host != asked { // a late answer to an earlier question
				continue
			}
			if a.Refers {
				g.putBack(&q)
				g.host = ""
				g.referred[asked] = true
				return false
			}
			g.confirm(a)
			return !g.names.confirm(a)
		}
	}
}

func (g *Guest) takeDenials() []denial.Sum {
	if g.opts.Denials == nil {
		return nil
	}
	return g.opts.Denials.Take()
}

// putBack keeps the usage and the denials of a question that no host has accepted, for the next one.
func (g *Guest) putBack(q *question) {
	g.backlog.putBack(q.Usage)
	if q.Denials != nil {
		g.opts.Denials.Merge(q.Denials)
	}
}

// confirm records that an enforcer acts as this guest's host.
func (g *Guest) confirm(a *answer) {
	g.confirmed.Store(a.Host)
	if a.Sample && !g.sampling {
		g.opts.Clients() // starts the sample, so that the next question has a result
	}
	g.sampling = a.Sample
}

// Flush sends the usage, names and denials that the host lacks. Call it after the last decision. It may run at the
// same time as Run.
func (g *Guest) Flush() {
	host, _ := g.confirmed.Load().(string)
	if host == "" {
		return
	}
	q := question{Guest: g.opts.State(), Usage: g.backlog.take(g.opts.Usage), Names: g.names.next(true), Denials: g.takeDenials()}
	q.Received = q.Document
	sent := make(chan error, 1)
	go panics.Func(func() { sent <- g.opts.Send(host, q.encode()) })()
	var err error
	select {
	case err = <-sent:
	case <-time.After(flushTimeout):
		err = context.DeadlineExceeded
	}
	if err != nil {
		g.opts.Log.Info("the last usage is missing from the pool's metrics; limits are not affected", "enforcer", host, "error", err)
	}
}

// chooseHost keeps the present host while it answers. Otherwise it takes any other enforcer, and
// returns to those that referred it only after all others.
func (g *Guest) chooseHost() bool {
	all := g.opts.Enforcers()
	if slices.Contains(all, g.host) {
		return true
	}
	all = slices.DeleteFunc(slices.Clone(all), func(name string) bool { return g.referred[name] })
	if len(all) == 0 {
		clear(g.referred)
		g.host = ""
		return false
	}
	g.host = all[rand.IntN(len(all))] //nolint:gosec // no secret
	return true
}

// take passes the settings of a host and new policies on.
func (g *Guest) take(a *answer, update func(*policy.Document, error)) {
	if !a.Refers && g.opts.SetUnavailableStatus != nil {
		g.opts.SetUnavailableStatus(a.UnavailableStatus)
	}
	if !a.Refers && g.opts.Denials != nil {
		g.opts.Denials.Forward(a.LogsDenials)
	}
	if a.policies == nil {
		return
	}
	g.received = a.Digest
	update(policy.Decode(a.policies))
}
