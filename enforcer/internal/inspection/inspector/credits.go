package inspector

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// An operator names the credits of a client by the key of its quota. The client's row says which pack is meant.

func namesCredits(client *engine.Client) bool {
	return strings.HasSuffix(client.Name.Limit, request.CreditsSuffix)
}

// lookCredits returns the counter of a client's credits, or inspect.ErrNoRow if it has none.
func (i *Inspector) lookCredits(c *inspect.Client, client *engine.Client) (*inspect.Counter, error) {
	account, plan, found := i.Engine.Inspector().CreditsOf(i.Now(), *client)
	if !found {
		return nil, inspect.ErrNoRow
	}
	return i.counterOfCredits(c, account, plan.Pack)
}

// addCredits adds the credits to the counter of a client's quota, if its row has any. A client that has only spent credits has no
// last known quota, so the row also says how large that is.
func (i *Inspector) addCredits(out *inspect.Counter, client *engine.Client) (err error) {
	account, plan, found := i.Engine.Inspector().CreditsOf(i.Now(), *client)
	if !found {
		return nil
	}
	if q := plan.Quota; q != nil && out.Rate != nil && out.Rate.Requests != int64(q.Requests) {
		out.Rate = inspect.RateOf(q)
		out.Remaining = max(0, int64(q.Requests)-out.Balance.Used-out.Balance.Held)
		out.Balance.Left = out.Remaining
	}
	out.ByRequest = out.ByRequest && plan.Quota == nil
	out.Credits, err = i.counterOfCredits(&out.Client, account, plan.Pack)
	return err
}

func (i *Inspector) counterOfCredits(c *inspect.Client, account engine.Account, pack string) (*inspect.Counter, error) {
	balance := &call.Balance{Engine: i.Engine, Accounts: []engine.Account{account}}
	if err := i.Runner.Run(nil, balance); err != nil {
		return nil, inspect.Unavailable(err.Error())
	}
	b := &balance.Result[0]
	out := &inspect.Counter{Node: i.Node, Client: *c, Pack: pack, Rate: inspect.RateOf(b.Quota), Remaining: int64(b.Left), Balance: inspect.BalanceOf(b)}
	out.Limit = b.Quota.Name()
	return out, nil
}

// refillCredits is Reset for the credits of a client. They need storage, so the pool has no checkpoints.
func (i *Inspector) refillCredits(c *inspect.Client, client *engine.Client) (*inspect.Counter, error) {
	account, _, found := i.Engine.Inspector().CreditsOf(i.Now(), *client)
	if !found {
		return nil, inspect.ErrNoRow
	}
	i.Engine.Inspector().Refill(i.Now(), &account)
	if err := notSaved("reset", i.flushFolder()); err != nil {
		return nil, err
	}
	return i.lookCredits(c, client)
}
