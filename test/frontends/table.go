// Package frontends has one table of behaviour for all front ends, and the checks for its cells. Its test runs them against
// every front end but two, which need a real Envoy: hack/envoy checks the module, and hack/proxies checks ext_proc.
// docs/front-ends.md shows the table.
package frontends

import (
	"context"
	"strings"
	"sync"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// Column is a front end in the table.
type Column int

// The columns.
const (
	RateLimitProtocol Column = iota
	ExtProc
	ForwardAuth
	HTTPCheck
	Module
	Middleware
	Interceptors
	columns
)

var titles = [columns]string{"Envoy's rate limit protocol", "Gateway's hook (ext_proc)", "forward auth", "`/v1/check`, `/v1/reserve`", "Envoy module", "Go middleware", "gRPC interceptors"}

// String returns the title of the column.
func (c Column) String() string { return titles[c] }

// row is one behaviour. A cell that begins with "yes" is checked. Any other cell gives the reason why not.
type row struct {
	behaviour string
	check     func(*trial) error
	cells     [columns]string
}

const yes = "yes"

// renewsInTime is the only behaviour whose check judges real time.
const renewsInTime = "a stream keeps its slot beyond `inFlight.timeout`"

var table = []row{
	{"a request counts although its client leaves", (*trial).leaverCounts, [columns]string{yes, yes, yes, yes, yes, yes, yes}},
	{"a client that leaves before its cost is known pays the estimate", (*trial).leaverPaysEstimate, [columns]string{
		"no: [Envoy sends no cost](budgets.md#costs-that-are-known-after-the-work)", "its costs read the response: see the next row", "no: it has no costs after the work", "yes, with `keepEstimate`", yes,
		"no: it charges 1; use `Reserve`", "no: they charge 1; use `Reserve`",
	}},
	{"a cost can read the response, and a client that leaves before it still pays", (*trial).responseCost, [columns]string{
		"no: it never sees the response", yes, "no: it never sees the response", "the caller settles with the cost", yes,
		yes, "the cost reads [the gRPC status](clients.md#costs-from-the-response)",
	}},
	{"a denied gRPC call gets `RESOURCE_EXHAUSTED`", (*trial).grpcStatus, [columns]string{
		"Envoy decides: set `rate_limited_as_resource_exhausted`", yes, "the proxy decides", "the caller decides", yes, yes, yes,
	}},
	{"different values of a header that a limit reads are [refused](#repeated-headers)", (*trial).conflictIsRefused, [columns]string{
		"no: Envoy sends only the first value", yes, yes, "the caller sends the one value that it uses", yes, yes, yes,
	}},
	{"other repeated headers pass", (*trial).repeatsPass, [columns]string{yes, yes, yes, yes, yes, yes, yes}},
	{"[another spelling](#other-spellings-of-a-header) of a header that a limit reads is refused", (*trial).spellingIsRefused, [columns]string{
		"no: the shipped files drop it", yes, yes, yes, yes, yes, yes,
	}},
	{"other spellings pass with an equal value, or if no limit reads the header", (*trial).spellingsPass, [columns]string{yes, yes, yes, yes, yes, yes, yes}},
	{"`source.address` is the client behind a trusted proxy, and cannot be forged", (*trial).trustedHops, [columns]string{
		"Envoy decides: it sends descriptors", "yes, with `trustedHops`", "yes, with `hops`", "the caller sends the address", "yes, with Envoy's `xff_num_trusted_hops`",
		"yes, with `Options.TrustedHops`", "yes, with `Options.TrustedHops`",
	}},
	{"a request has a slot until it ends", (*trial).slotUntilEnd, [columns]string{
		"yes, with `slot` and a second call", yes, "no: it never sees the end", yes, yes, yes, yes,
	}},
	{"the slot returns when the client leaves", (*trial).slotUntilLeaving, [columns]string{yes, yes, "no: it takes no slot", yes, yes, yes, yes}},
	{renewsInTime, (*trial).longStream, [columns]string{
		"no: Envoy cannot renew it", yes, "no: it takes no slot", "yes, with `/v1/renew`", yes, yes, yes,
	}},
	{"a request can bring its [plan or number](plans.md)", (*trial).ownQuota, [columns]string{"in a descriptor", yes, yes, yes, yes, yes, yes}},
	{"[`onDeny`](policies.md#the-answer-to-a-denial) sets the status", (*trial).onDenyStatus, [columns]string{
		"no: Envoy's `rate_limited_status` does", yes, "yes, below 500", "the caller sends the one in `onDeny`", yes, yes, "it selects the gRPC code",
	}},
	{"a provider's format replaces the provider's quota headers", (*trial).providerQuota, [columns]string{
		"no: only denials have them", yes, "the proxy decides", "the caller decides", yes, yes, "no: they send no headers",
	}},
}

// Frontend is a running front end with Policies, in front of an Application.
type Frontend struct {
	Application *Application
	Address     string // only for front ends that answer HTTP callers themselves
	Call        Caller
	CallGRPC    Caller // only for front ends that answer gRPC callers themselves

	// Untimed leaves out the check that judges real time, for the gate.
	Untimed bool
}

// Check checks the cells of a column at the same time, and returns the result for each behaviour.
func (f *Frontend) Check(ctx context.Context, c Column) map[string]error {
	results := map[string]error{}
	var mu sync.Mutex
	var running sync.WaitGroup
	for _, r := range table {
		if !strings.HasPrefix(r.cells[c], yes) || f.Untimed && r.behaviour == renewsInTime {
			continue
		}
		running.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, wait.Patience)
			defer cancel()
			err := r.check(newTrial(ctx, f))
			mu.Lock()
			defer mu.Unlock()
			results[r.behaviour] = err
		})
	}
	running.Wait()
	return results
}

// Markdown returns the table for the docs.
func Markdown() string {
	lines := []string{"| behaviour | " + strings.Join(titles[:], " | ") + " |", strings.Repeat("|---", int(columns)+1) + "|"}
	for _, r := range table {
		lines = append(lines, "| "+r.behaviour+" | "+strings.Join(r.cells[:], " | ")+" |")
	}
	return strings.Join(lines, "\n") + "\n"
}
