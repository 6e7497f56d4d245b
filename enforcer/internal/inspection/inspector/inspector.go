// Package inspector answers operators' questions about policies, counters and stored counts. It asks the engine, and returns
// the types of internal/format/inspect. Package admin has the HTTP routes.
package inspector

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/sluice-dev/sluice/enforcer/internal/storage/checkpoint"
	"github.com/sluice-dev/sluice/internal/call"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/request"
)

// Inspector implements admin.Inspector for an engine with policies.
type Inspector struct {
	Node   string
	Engine *engine.Engine
	Runner *call.Runner
	Now    func() limit.Instant
	Log    *slog.Logger

	// Checkpoints gets each reset and restore before it is confirmed. It may be nil.
	Checkpoints *checkpoint.Store

	// FlushFolder does the same for the enforcer's folder, and is called until it is done. It may be nil.
	FlushFolder func(limit.Instant) (done bool)

	// Unsupplied returns the warnings about recent traffic. It may be nil.
	Unsupplied func() []report.Unsupplied
}

// Explain implements admin.Inspector.
func (i *Inspector) Explain(r *inspect.Request) (*inspect.Explanation, error) {
	e, err := inspect.Explain(i.Engine.Snapshot(), r)
	if err != nil {
		return nil, err
	}
	if i.Unsupplied != nil {
		addWarnings(e, i.Unsupplied())
	}
	return e, nil
}

// addWarnings adds those about recent traffic to the limits of an explanation.
func addWarnings(e *inspect.Explanation, all []report.Unsupplied) {
	for _, u := range all {
		for n := range e.Limits {
			if f := &e.Limits[n]; f.Name == (inspect.Name{Namespace: u.Namespace, Policy: u.Policy, Limit: u.Limit}) {
				f.Warnings = append(slices.Clip(f.Warnings), u.Message)
			}
		}
	}
}

// Try implements admin.Inspector.
func (i *Inspector) Try(r *inspect.Request) (*inspect.Answer, error) {
	now := i.Now()
	answer, err := inspect.Try(func(req *request.Request, ans *request.Answer) []request.Insight {
		return i.Engine.Inspector().Try(now, req, ans)
	}, r)
	if err == nil {
		answer.Node = i.Node
	}
	return answer, err
}

// errChanged means that a limit was removed between two reads, or that a handle is older than its policy.
var errChanged = errors.New("the policies have just changed: try again")

// find returns the client that an operator means.
func (i *Inspector) find(c *inspect.Client) (*engine.Client, error) {
	s := i.Engine.Snapshot()
	if err := c.Check(s); err != nil {
		return nil, err
	}
	name := policy.Name(c.Name)
	return &engine.Client{Name: name, Key: s.Limit(name).Spell(c.Key), Handle: c.Handle}, nil
}

// Look implements admin.Inspector.
func (i *Inspector) Look(c *inspect.Client) (*inspect.Counter, error) {
	client, err := i.find(c)
	if err != nil {
		return nil, err
	}
	if namesCredits(client) {
		return i.lookCredits(c, client)
	}
	account, ok := i.Engine.Inspector().AccountOfClient(client)
	if !ok {
		return nil, errChanged
	}
	balance := &call.Balance{Engine: i.Engine, Accounts: []engine.Account{account}}
	if err := i.Runner.Run(nil, balance); err != nil {
		return nil, inspect.Unavailable(err.Error())
	}
	now := i.Now()
	charge, reading, ok := i.Engine.Inspector().LookClient(now, client)
	if !ok {
		return nil, errChanged
	}
	if b := &balance.Result[0]; b.Quota.InFlight {
		reading.Remaining = b.Left // this enforcer may have no copy of the slots
	}
	out := c.Counter(&charge, reading)
	out.Hashes = c.Key
	if c.Handle == "" {
		out.Key = client.Key
		out.Hashes = clientname.OfKey(client.Key)
	}
	if left := i.Engine.Inspector().BanLeft(now, &account); left > 0 {
		out.BannedUntil = now.Add(left).Time().UTC()
	}
	out.Balance = inspect.BalanceOf(&balance.Result[0])
	if l := i.Engine.Snapshot().Limit(client.Name); l != nil {
		out.ByRequest = l.DependsOnRequest()
		out.Shadow = l.Quota.Trial != 0
		for _, part := range l.Key {
			out.KeyFrom = append(out.KeyFrom, part.Source())
		}
	}
	kept := i.Engine.Inspector().KeptClient(now, client)
	out.Node = i.Node
	out.KeptBy = string(kept.By)
	out.Lent = int64(kept.Lent)
	return out, i.addCredits(out, client)
}

// Reset implements admin.Inspector.
func (i *Inspector) Reset(c *inspect.Client) (*inspect.Counter, error) {
	client, err := i.find(c)
	if err != nil {
		return nil, err
	}
	if namesCredits(client) {
		return i.refillCredits(c, client)
	}
	charge, ok := i.Engine.Inspector().FillClient(i.Now(), client)
	switch {
	case !ok:
		return nil, errChanged
	case charge.Deny || charge.Unlimited:
		return nil, inspect.ErrNoCounter
	}
	unsaved := cmp.Or(i.flushFolder(), i.Checkpoints.Save(context.Background(), charge.Key))
	out, err := i.Look(c)
	switch {
	case err == nil:
		err = notSaved("reset", unsaved)
	case !errors.As(err, new(inspect.Unavailable)):
	case charge.Quota.InFlight: // only the owner returns slots
		err = inspect.Unavailable("the enforcer that owns the slots does not answer: repeat the reset when it is back")
	default:
		err = inspect.Unavailable("this enforcer has reset the count, but the enforcers that keep it do not answer: they get the reset when they are back")
	}
	return out, err
}
