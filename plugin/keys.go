package plugin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
	"github.com/sluice-dev/sluice/internal/request"
)

// Keys shows the counter of one client of a limit, on every enforcer. With Reset, it resets the
// client's quota.
type Keys struct {
	Policy, Limit string
	Key           []string // for each part of the limit's key: the client's value, or its hash
	Reset         bool

	// RefillCredits lets a reset refill spent credits without asking.
	RefillCredits bool
}

func (k Keys) run(ctx context.Context, o *Options) error {
	where, err := o.connect()
	if err != nil {
		return err
	}
	t, err := where.find(ctx, k.Policy)
	if err != nil {
		return err
	}
	client := inspect.Client{Name: inspect.Name{Namespace: t.namespace, Policy: t.policy, Limit: k.Limit}, Key: k.Key}
	counters, problem := askCounters(ctx, t.enforcers, http.MethodPost, client)
	if len(counters) > 0 {
		client.Key = counters[0].Key // as the limit spells it
	}
	if slices.ContainsFunc(k.Key, clientname.IsHash) {
		if len(counters) == 0 {
			return problem
		}
		if client, err = k.resolve(ctx, o, t.enforcers, client, counters); err != nil {
			return err
		}
		counters, problem = askCounters(ctx, t.enforcers, http.MethodPost, client)
	}
	if k.Reset {
		if err := k.confirm(o, counters, problem); err != nil {
			return err
		}
		return o.reset(ctx, t.enforcers, client, counters, problem == nil)
	}
	if len(counters) == 0 {
		return problem
	}
	if o.Output == outputJSON {
		return cmp.Or(o.writeJSON(counters), problem)
	}
	return cmp.Or(o.writeCounters(counters, problem == nil, ""), problem)
}

// confirm asks before a reset of credits. Problem is why some counters are missing.
func (k Keys) confirm(o *Options, counters []*inspect.Counter, problem error) error {
	if k.RefillCredits || !strings.HasSuffix(k.Limit, request.CreditsSuffix) {
		return nil
	}
	if len(counters) == 0 {
		return problem
	}
	return o.confirmRefill(fmt.Sprintf("the reset gives %q all its spent credits back (%s)", counters[0].Key, describeCredits(counters[0])))
}

// askCounters returns the counters of the enforcers that answer.
func askCounters(ctx context.Context, enforcers []enforcer, method string, client inspect.Client) ([]*inspect.Counter, error) {
	answers, problem := askAll[inspect.Counter](ctx, enforcers, method, "/v1/keys", client)
	return slices.DeleteFunc(answers, func(c *inspect.Counter) bool { return c == nil }), problem
}

// writeCounters writes the counter of a client, as each enforcer knows it. With exact sharing,
// it writes only the owner's counter, if it has that. Complete means that all enforcers that it asked have answered.
// The outcome is that of a reset, or "".
func (o *Options) writeCounters(counters []*inspect.Counter, complete bool, outcome string) error {
	var out strings.Builder
	first := counters[0]
	unused := outcome == "" && hasNoRecordedUsage(counters)
	fmt.Fprintf(&out, "%s %q: %s\n", first.Name, first.Key, grant(first, unused))
	if unused {
		fmt.Fprintln(&out, noUsageText(first))
	}
	if outcome != "" {
		fmt.Fprintln(&out, outcome)
	}
	if c := first.Credits; c != nil {
		fmt.Fprintf(&out, "Credits (%s): %s.\n", c.Limit, describeCredits(c))
	}
	if until := standingOf(counters).bannedUntil; !until.IsZero() {
		fmt.Fprintf(&out, "The client is banned until %s.\n", utcText(until))
	}
	if first.Shadow {
		fmt.Fprintln(&out, "The limit is in mode Shadow, so it denies nothing.")
	}
	if first.KeptBy != "" && (slices.ContainsFunc(counters, ownsCount) || slices.ContainsFunc(counters, approximate)) {
		var text string
		text, counters = ownerOf(counters, len(o.Enforcers) > 0 && complete)
		fmt.Fprintln(&out, text)
	}
	fmt.Fprintln(&out)
	writeCounterTable(&out, counters)
	_, err := fmt.Fprint(o.Out, out.String())
	return err
}

// hasNoRecordedUsage reports whether the enforcers are sure that a client has no usage and no ban. A mistyped key looks like that.
// A client with credits has a row, so its key is right, and its usage may be in the credits.
func hasNoRecordedUsage(counters []*inspect.Counter) bool {
	mayHaveUsage := func(c *inspect.Counter) bool {
		return approximate(c) || c.Rate == nil || c.Rate.InFlight || c.Credits != nil || countsCredits(c)
	}
	return !slices.ContainsFunc(counters, mayHaveUsage) && standingOf(counters).isEmpty()
}

// noUsageText says that a client has no usage, and what its key should have been.
func noUsageText(c *inspect.Counter) string {
	const text = "No record of current usage exists for this key."
	if len(c.KeyFrom) == 0 {
		return text
	}
	return fmt.Sprintf("%s If you expected one, check that --key has the value of %s. kubectl sluice explain shows it for a request.",
		text, printable(strings.Join(c.KeyFrom, ", ")))
}

func ownsCount(c *inspect.Counter) bool { return c.Node == c.KeptBy }

// approximate reports whether a counter is only what its enforcer knows.
func approximate(c *inspect.Counter) bool { return c.Balance == nil || c.Balance.Approximate }

// writeCounterTable writes a line for each enforcer. It omits the columns of the balance if no enforcer has one.
func writeCounterTable(out *strings.Builder, counters []*inspect.Counter) {
	balances := slices.ContainsFunc(counters, func(c *inspect.Counter) bool { return c.Balance != nil })
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	writeLine := func(cells, balance string) {
		if balances {
			cells += "\t" + balance
		}
		fmt.Fprintln(table, cells)
	}
	writeLine("ENFORCER\tLEFT\tFULL IN", "USED\tHELD\tBALANCE")
	for _, c := range counters {
		cells := c.Node + "\t-\t-"
		balance := "-\t-\t-"
		if c.Rate != nil {
			cells = fmt.Sprintf("%s\t%d\t%s", c.Node, c.Remaining, cmp.Or(rounded(c.ResetAfter), "-"))
		}
		switch b := c.Balance; {
		case b == nil:
		case b.Approximate:
			balance = fmt.Sprintf("%d\t-\tapproximate", b.Used)
		case c.Rate != nil && c.Rate.InFlight:
			balance = fmt.Sprintf("%d\t-\texact", b.Used)
		default:
			balance = fmt.Sprintf("%d\t%d\trecorded", b.Used, b.Held)
		}
		writeLine(cells, balance)
	}
	_ = table.Flush() // to a strings.Builder
}

// ownerOf describes the owner of an exactly shared count, and returns the owner's counter. If
// the owner did not answer, it returns all counters. If all enforcers of --enforcer answered, the
// owner is not one of them.
func ownerOf(counters []*inspect.Counter, ownerNotAsked bool) (string, []*inspect.Counter) {
	for i, c := range counters {
		if !ownsCount(c) {
			continue
		}
		text := fmt.Sprintf("Enforcer %s owns the count.", c.Node)
		if c.Lent > 0 {
			text += fmt.Sprintf(" It has lent %s to other enforcers.", counted(int(c.Lent), "more token"))
		}
		return text, counters[i : i+1]
	}
	problem := "but did not answer"
	if ownerNotAsked {
		problem = "so add its URL with --enforcer"
	}
	return fmt.Sprintf("Enforcer %s owns the count, %s. The others may have an old count or none.", counters[0].KeptBy, problem), counters
}

// grant describes the quota of a client. Without usage, the enforcers may never have seen the client's own quota.
func grant(c *inspect.Counter, unused bool) string {
	switch {
	case countsCredits(c):
		return describeCredits(c)
	case c.Deny:
		return "an override denies all requests"
	case c.Unlimited:
		return "an override admits all requests"
	case c.Credits != nil && c.Rate == nil:
		return "no quota, so only credits pay"
	case c.ByRequest && (unused || approximate(c)):
		return c.Rate.String() + ", unless its requests select another plan: kubectl sluice explain shows that"
	case c.ByRequest:
		return c.Rate.String() + " (the last known quota; the next request may bring another)"
	}
	return c.Rate.String()
}
