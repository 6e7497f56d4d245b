package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// balanceTimeout is how long Balance waits. It is above the 2 seconds that an enforcer waits for the others.
const balanceTimeout = 3 * time.Second

// Balance is what one client has of one limit, in tokens or slots. Prepaid credits have a Balance of their own, whose Quota is
// the sum of the client's purchases.
type Balance struct {
	Limit string // policy/limit, or policy/limit.credits

	// Quota is the most that the client can have left. Used includes a debt, but not the open holds. Held is
	// the sum of their estimates.
	Quota, Used, Held, Left int64

	// ResetAt is when the client has its whole quota again. It is zero if it has that now, and for slots and credits.
	// With a debt at a FixedWindow, it is the first renewal that leaves the client tokens.
	ResetAt time.Time

	// Approximate means that the limit has no usage records, so the figures are what one enforcer knows. Used
	// then includes the holds. Otherwise all enforcers give the same answer.
	Approximate bool

	// Deny and Unlimited mean that an override denies or admits all requests of the client. It has no figures then.
	Deny, Unlimited bool

	// Shadow means that the limit never denies a request.
	Shadow bool
}

// BalanceReader is an Enforcer that can answer Client.Balance. An *enforcer.Enforcer is one.
type BalanceReader interface {
	Balance(context.Context, *limitsv1.BalanceRequest) (*limitsv1.BalanceResponse, error)
}

// Balance returns the balance of each limit that applies to a request. It charges nothing. Options.Fallback does not
// apply: without an answer within 3 seconds, Balance returns an error. A domain without a policy is an error too.
func (c *Client) Balance(ctx context.Context, r Request) ([]Balance, error) {
	enforcer := c.options.Enforcer
	if enforcer == nil {
		enforcer = c.enforcer
	}
	reader, ok := enforcer.(BalanceReader)
	if !ok {
		return nil, errors.New("Options.Enforcer has no balances: add the method of client.BalanceReader")
	}
	limited, cancel := context.WithTimeout(ctx, balanceTimeout)
	defer cancel()
	answer, err := reader.Balance(limited, &limitsv1.BalanceRequest{Request: r.message()})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("read the balance: %w", markRefusal(err))
	}
	var all []Balance
	for _, m := range answer.GetBalances() {
		b := Balance{
			Limit: m.GetLimit(), Quota: m.GetRate().GetBurst(), Used: m.GetUsed(), Held: m.GetHeld(), Left: m.GetLeft(),
			Approximate: m.GetApproximate(), Deny: m.GetDeny(), Unlimited: m.GetUnlimited(), Shadow: m.GetShadow(),
		}
		if m.GetResetAt() != nil {
			b.ResetAt = m.GetResetAt().AsTime()
		}
		all = append(all, b)
	}
	return all, nil
}
