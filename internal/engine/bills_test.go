package engine_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// billed returns what a database would bill from the rows of all nodes.
func (p *pool) billed() (tokens limit.Amount) {
	latest := map[record.RowID]record.Row{}
	for _, e := range p.nodes {
		for part := range record.Parts {
			for _, r := range e.Records().Export(nil, part, func(limit.Key) bool { return true }) {
				if r.PeriodEnd != 0 && bytes.Compare(r.Rank, latest[r.RowID].Rank) > 0 {
					latest[r.RowID] = r
				}
			}
		}
	}
	for id, r := range latest {
		id.Hold = 0
		open := slices.ContainsFunc(latest[id].Holds, func(h record.OpenHold) bool { return h.Number == r.Hold })
		if r.Hold == 0 || open || r.Hold > latest[id].Version { // otherwise its cell has the cost of a receipt
			tokens += r.Tokens
		}
	}
	return tokens
}

func TestARefundAtAnyNodeIsBilledOnce(t *testing.T) {
	for _, sharing := range []string{"Gossip", "Exact"} {
		t.Run(sharing, func(t *testing.T) {
			l := perClient("client", dailyQuota, "24h", 0)
			gate := total("gate", 1, "1s")
			l.Algorithm = policy.FixedWindow
			l.Sharing = sharing
			gate.When = []string{"request.path == '/denied'"}
			gate.Cost = "2"
			q := &exactQuota{pool: newPool(t, 1, 3, sim.Link{}, compile(t, l, gate))}
			for i := range q.nodes {
				q.setView(i)
			}
			q.Run(4 * limit.Second)
			want := limit.Amount(0)
			send := func(node int, path string, cost limit.Amount) {
				req := client("a")
				req.Cost = cost
				req.HTTP = &request.HTTP{Path: path}
				q.askAndWait(node, req, func(ans *request.Answer, _ limit.Span) {
					if admitted := ans.Outcome == request.Admitted; admitted != (path == "/") {
						t.Errorf("%s with a cost of %d gets %v", path, cost, ans.Outcome)
					} else if admitted {
						want += cost
					}
				})
				q.Run(20 * limit.Millisecond) // the other nodes do not know the cost yet
			}
			for i := range 9 {
				send(i/3, "/", 10)
				send(i%3, "/denied", -500)
				send(i%3, "/", -25)
				q.Run(3 * limit.Second)
				if q.billed() != want {
					t.Fatalf("after a refund at node %d, %d tokens are billed, want %d", i%3, q.billed(), want)
				}
			}
		})
	}
}

// The counter from before the client became unlimited was not charged, so it must not get the refund.
func TestAnUnlimitedClientIsRefundedOnlyOnItsBill(t *testing.T) {
	l := yearly("quota", 100, "Gossip")
	l.Cost = "7" // final, so no settlement changes it
	p := newRevisedPool(t, 1, l)
	e := p.nodes[0]
	ask(e, p.Now(), client("a"))
	counter := accountOf(e, "quota")
	l.Overrides = []policy.Override{{Key: []string{"a"}, Unlimited: true}}
	e.Driver().SetPolicy(p.Now(), compile(t, l))

	var ans request.Answer
	r := engine.Reservation{Hold: hold.ID{Hi: 1, Lo: 1}, Timeout: limit.Minute, WantsTickets: true}
	if _, err := e.Reserve(p.Now(), client("a"), &ans, &r, nil); err != nil || p.billed() != 14 {
		t.Fatalf("%d tokens are billed, and the error is %v; want 14 and none", p.billed(), err)
	}
	e.RefundFinal(p.Now(), &r)
	if used := e.Balance(p.Now(), counter).Used; used != 7 || p.billed() != 7 {
		t.Errorf("%d tokens are used and %d billed after the refund, want 7 each", used, p.billed())
	}
}
