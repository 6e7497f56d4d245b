package lease

import (
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// Ask is the message of a node to the owner of one counter. It reports what happened to the
// node's lease, and asks for more tokens.
//
// Counts are tokens, cumulative within one generation of the lease. A generation ends when the
// counter gets another owner, when the node has decided standalone, and when the node has
// forgotten the lease. For example, after 50 granted tokens of which 30 were used and 5
// returned, Granted is 50, Settled 30 and Returned 5: the node holds 15.
type Ask struct {
	Life     uint32       // generation of the lease
	Carried  uint64       // held when the generation began; 0 once the owner has answered
	Granted  uint64       // according to the last Grant, including the carried tokens
	Settled  uint64       // of Granted: used, or still unused when the lease ended
	Returned uint64       // of Granted: given back unused
	Refunded uint64       // given back by clients, after they were used, unless the node's cells have them
	Owed     uint64       // admitted standalone, minus what the node's share has refilled since; or costs already incurred
	Want     limit.Amount // cost of the waiting requests, beyond what the node holds
	Least    limit.Amount // the same for the cheapest waiting request
	Demand   float64      // tokens per second that clients request from the node
	Stamp    uint32       // time of sending by the node's clock; the Grant returns it

	Recorded bool // the node writes its usage into the counter's record

	allowance record.AllowanceRequest // the node prefers it to leased tokens

	// With rate.from, each client has its own number of requests per period, and its own day on which the period starts. The
	// owner cannot derive them from the hashed key, so the Ask carries them. So does an Ask for an override, see rates.go.
	// Otherwise both are 0.
	requests limit.Amount
	startDay uint8
}

// onlyReport returns the same Ask without its wish for tokens.
func (a *Ask) onlyReport() *Ask {
	report := *a
	report.Want = 0
	report.Demand = 0
	return &report
}

// Grant is the owner's answer to an Ask.
//
// An owner without space for the counter answers with Term 0 and a Deny above 0. It has not
// registered the lease then.
type Grant struct {
	Life    uint32       // generation of the lease, as in the Ask
	Granted uint64       // cumulative, including the carried tokens
	Gone    uint64       // of Granted: settled or returned, according to the owner
	Stamp   uint32       // of the Ask
	Term    limit.Span   // how long the lease lasts, from Stamp
	Deny    limit.Span   // how long the node denies without asking again, from Stamp
	Retry   limit.Span   // when the owner expects to have tokens again
	Left    limit.Amount // tokens that are left at the owner
	Reset   limit.Span   // until the counter is in its initial state

	allowance record.AllowanceGrant
}

// fullGrant returns the answer of an owner whose table has no room for the counter: no new tokens, and a brief denial. It
// reports burst as the tokens left, as for any new client. Pass 0 to say that the limit has been deleted.
func fullGrant(a *Ask, burst limit.Amount) Grant {
	return Grant{Life: a.Life, Granted: a.Granted, Gone: a.Settled + a.Returned, Stamp: a.Stamp, Deny: Patience, Retry: Patience, Left: burst}
}

// defers reports whether the denial is too short to tell the client. Requests that can wait ask again instead.
func (g *Grant) defers() bool { return g.Deny > 0 && g.Deny < minDenial }

// ownerFull reports whether the owner has no space for the counter.
func (g *Grant) ownerFull() bool { return g.Term == 0 && g.Deny > 0 }
