package share

import (
	"github.com/sluice-dev/sluice/enforcer/decide"
	"github.com/sluice-dev/sluice/enforcer/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// Home is the owner's ledger of a counter. Make one with NewHome. It is not safe for concurrent use.
type Home struct{ ledger estimate.Ledger }

// Sender identifies a report: the node, its incarnation, and the order of its reports.
type Sender struct {
	Node int32
	Life uint32
	Seq  uint32
}

// Pool describes the nodes that do not report to this owner.
type Pool struct {
	Missing limit.Span    // how long the usage of unregistered nodes is predicted
	Reached int           // reachable nodes, including this one
	Silent  limit.Instant // when the former owner stopped; 0: unknown
	Away    float64       // fraction of the pool, below 1, that is unreachable for longer than Hold
}

// Audience sends the messages of a Home. Nodes have the numbers of Sender.
type Audience interface {
	// Tell sends a state to a node.
	Tell(node int32, s *State)

	// TellRest sends a state to all nodes for which heard returns false.
	TellRest(s *State, heard func(node int32) bool)
}

// recipients adapts an Audience to estimate.Recipients.
type recipients struct{ Audience }

func (r recipients) Send(node int32, u *estimate.Update) { r.Tell(node, stateOf(*u)) }

func (r recipients) SendOthers(u *estimate.Update, has func(int32) bool) {
	r.TellRest(stateOf(*u), has)
}

func stateOf(u estimate.Update) *State {
	return &State{
		Level: u.Level, Rate: u.Rate, Demand: u.Demand, Others: u.Others,
		Exact: u.Precise, Heir: u.Backup, Line: u.KnowsNode, Seen: u.Seen, Era: u.Generation,
	}
}

// NewHome returns the Home of an unused counter. It sends nothing before ready.
func NewHome(r *Rule, now, ready limit.Instant) *Home {
	return &Home{*estimate.NewLedger(r, now, ready)}
}

// Apply charges a report. It returns by how many tokens the level fell, and false if a newer report
// has arrived before.
func (h *Home) Apply(p *decide.Params, r *Rule, from Sender, rep *Report, now limit.Instant) (fell float64, ok bool) {
	report := *rep
	report.Used = rep.Taken
	report.Generation = rep.Era
	report.Unreported = rep.Untold
	return h.ledger.Apply(p, r, estimate.Sender{Node: from.Node, Incarnation: from.Life, Seq: from.Seq}, &report, now)
}

// Check updates the nodes whose estimates have become too wrong. Self is this node, and heir the
// next owner or -1.
func (h *Home) Check(p *decide.Params, r *Rule, now limit.Instant, pool Pool, self, heir int32, to Audience) {
	others := estimate.Pool{PredictFor: pool.Missing, Reachable: pool.Reached, OwnerSilentSince: pool.Silent, UnreachablePart: pool.Away}
	h.ledger.Check(p, r, now, others, self, heir, recipients{to})
}

// Doubt marks the last message to a node as lost. The next Check repeats it.
func (h *Home) Doubt(node int32) { h.ledger.SendAgain(node) }

// Over returns the over-admitted tokens since its last call.
func (h *Home) Over() float64 { return h.ledger.TakeOverAdmitted() }

// Left returns the level as a fraction of the burst.
func (h *Home) Left(p *decide.Params, r *Rule, now limit.Instant) float64 {
	return h.ledger.LevelFraction(p, r, now)
}

// Below reports whether the level is below a fraction of the burst.
func (h *Home) Below(p *decide.Params, r *Rule, part float64, now limit.Instant) bool {
	return h.ledger.IsBelow(p, r, part, now)
}

// State returns the message for a node that has not used the counter.
func (h *Home) State(p *decide.Params, r *Rule, now limit.Instant) State {
	return *stateOf(h.ledger.NewUpdate(p, r, now))
}

// Patience returns how long a message may wait for others in the same frame.
func (h *Home) Patience(r *Rule) limit.Span { return h.ledger.BatchingDelay(r) }

// Exact reports whether all nodes should report every token.
func (h *Home) Exact() bool { return h.ledger.Precise() }

// Rest returns for how long no Check is necessary if no report arrives.
func (h *Home) Rest(now limit.Instant) limit.Span { return h.ledger.CheckAfter(now) }

// Idle reports whether h can be deleted without an effect.
func (h *Home) Idle(p *decide.Params, r *Rule, now limit.Instant) bool {
	return h.ledger.Idle(p, r, now)
}

// HandOver returns the message for the next owner.
func (h *Home) HandOver(p *decide.Params, r *Rule, now limit.Instant) Report {
	return h.ledger.HandOver(p, r, now).AsReport()
}

// Handed reports whether the former owner has handed the counter over.
func (h *Home) Handed() bool { return h.ledger.ReceivedHandOver() }

// Late returns how many tokens nodes have reported here since the hand-over.
func (h *Home) Late() int64 { return h.ledger.ReportedLate() }

// TakeBack cancels a hand-over.
func (h *Home) TakeBack() { h.ledger.CancelHandOver() }

// Seed uses this node's own estimate of a counter that it owns now.
func (h *Home) Seed(p *decide.Params, r *Rule, l *Local, s decide.State, now limit.Instant) {
	h.ledger.Seed(p, r, &l.Estimate, s, now)
}

// SeedBut is like Seed, without the untold tokens that this node is going to report.
func (h *Home) SeedBut(p *decide.Params, r *Rule, l *Local, s decide.State, now limit.Instant, untold int64) {
	h.ledger.SeedExcept(p, r, &l.Estimate, s, now, untold)
}

// Gone ends the forecast of a node that has stopped, and refunds the usage predicted since it became
// silent. If silent is 0, that time is not known.
func (h *Home) Gone(p *decide.Params, r *Rule, node int32, silent, now limit.Instant) {
	h.ledger.NodeDown(p, r, node, silent, now)
}

// NotGone undoes a recent call of Gone.
func (h *Home) NotGone(p *decide.Params, r *Rule, node int32, now limit.Instant) {
	h.ledger.NodeNotDown(p, r, node, now)
}

// Away renews the forecast of a node that is unreachable and may still admit requests.
func (h *Home) Away(p *decide.Params, r *Rule, node int32, now limit.Instant) {
	h.ledger.NodeUnreachable(p, r, node, now)
}
