package call

import (
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/hold"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

// The errors of a balance. Each front end maps them to its own status codes.
var (
	ErrNoBalance     = errors.New("the enforcers that keep the count do not answer: try again")
	ErrUnknownDomain = errors.New("no policy in force has the domain")

	errNoTable = errors.New("this enforcer has not loaded the table of the policy: try again")
)

// Balance is the Operation that reads the balances of some accounts. It first gets their records from all enforcers,
// and their slots from the owners. So each enforcer gives the same answer. Its only error is ErrNoBalance.
type Balance struct {
	Engine   *engine.Engine
	Accounts []engine.Account

	// Result has the balances, by position in Accounts, when the operation has succeeded.
	Result []request.Balance

	queries []*record.Query
	watch   stopwatch
}

// Step fetches the accounts' records and slot counts from other enforcers, and fills in b.Result once all have arrived. It
// returns ErrNoBalance if a count cannot be determined. Only the Waiter of the first step is woken.
func (b *Balance) Step(now limit.Instant, w Waiter) (pending bool, err error) {
	if !b.watch.running {
		b.watch.start(now)
		for i := range b.Accounts {
			if key, rule := b.Accounts[i].Record(); rule != nil {
				if rule.IsLong() && b.Engine.Records().Lacking() {
					return false, ErrNoBalance
				}
				b.queries = append(b.queries, b.Engine.Records().FetchComplete(now, key, w))
			}
		}
	}
	slots := b.fetchSlots(now, w)
	// A node in a minority asks only the nodes that it reaches. The others may still be counting.
	if slots == hold.NoAnswer || len(b.queries) > 0 && b.Engine.Minority() {
		return false, ErrNoBalance
	}
	if pending, err := awaitQueries(b.queries, w, ErrNoBalance); pending || err != nil {
		return pending, err
	}
	if slots == hold.Waiting {
		return true, nil
	}
	for i := range b.Accounts {
		b.Result = append(b.Result, b.Engine.Balance(now, &b.Accounts[i]))
	}
	return false, nil
}

// fetchSlots asks the owners how many slots each account has in use. It returns NoAnswer if any owner has failed to answer,
// or else Waiting if any answer is still to come, or else Done.
func (b *Balance) fetchSlots(now limit.Instant, w Waiter) hold.Result {
	all := hold.Done
	for i := range b.Accounts {
		if result := b.Engine.FetchSlots(now, &b.Accounts[i], w); result != hold.Done && all != hold.NoAnswer {
			all = result
		}
	}
	return all
}

// Timeout returns how much longer to wait for the counts of other enforcers.
func (b *Balance) Timeout(now limit.Instant) limit.Span { return b.watch.remaining(now, updateTimeout) }

// Expire stops waiting for other enforcers. It fills in b.Result if all counts have arrived, and otherwise returns
// ErrNoBalance.
func (b *Balance) Expire(now limit.Instant) error {
	_, err := b.Step(now, nil)
	return err
}

// Cancel does nothing, because reading a balance leaves nothing to undo.
func (*Balance) Cancel(limit.Instant) {}

// Balances returns the balances of the limits that apply to a request. It charges nothing, and records no call. It fails with
// ErrUnknownDomain, ErrNoBalance or ErrCallerLeft, or if a lookup table is not loaded.
func (f *Frontend) Balances(req *request.Request) ([]request.Balance, error) {
	accounts, known, lacksTable := f.Engine.AccountsAt(f.Runner.now(), req)
	if !known {
		return nil, fmt.Errorf("%w %q: send spec.domain of a RateLimitPolicy", ErrUnknownDomain, req.Domain)
	}
	if lacksTable {
		return nil, errNoTable
	}
	op := &Balance{Engine: f.Engine, Accounts: accounts}
	err := f.Runner.Run(req.Caller, op)
	return op.Result, err
}
