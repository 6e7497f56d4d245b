package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

const (
	// topClients is the number of clients that Top names for each limit, and topClientRows the number
	// in its table, which must fit on a screen.
	topClients    = 10
	topClientRows = 15
)

// namedClient is a busy client of a limit with keyVisibility: Plain. Its rates come from a sample.
type namedClient struct {
	Key      []string `json:"key"`
	Requests float64  `json:"requestsPerSecond"`
	Limited  float64  `json:"limitedPerSecond"`
}

// namedClients returns the busiest clients of the limits with keyVisibility: Plain, busiest first.
// The first call starts the sample. Pools without such limits are not asked, so they do not sample.
func namedClients(ctx context.Context, scopes []scope, usage []Usage) (map[inspect.Name][]namedClient, error) {
	out := map[inspect.Name][]namedClient{}
	var problems []error
	for _, s := range scopes {
		var limits []inspect.Name
		for i := range usage {
			if u := &usage[i]; u.plainKeys && s.selects(u.Namespace, u.Policy) {
				limits = append(limits, u.Name)
			}
		}
		if limits == nil {
			continue
		}
		samples, err := askAll[inspect.Shares](ctx, s.enforcers, http.MethodGet, "/v1/shares", nil)
		problems = append(problems, err)
		sums := sumClients(samples)
		for _, name := range limits {
			for _, c := range sums[name] {
				if c.PlainKey != nil {
					out[name] = append(out[name], namedClient{c.PlainKey, c.Asked, c.Denied})
				}
			}
		}
	}
	for name, all := range out {
		slices.SortStableFunc(all, func(a, b namedClient) int { return cmp.Compare(b.Requests, a.Requests) })
		out[name] = all[:min(len(all), topClients)]
	}
	return out, errors.Join(problems...)
}

// clientTable returns a table of the busiest clients of all limits, or "" without any. The client is
// the last column, because names may be long or have wide characters.
func clientTable(usage []Usage, clients map[inspect.Name][]namedClient) string {
	type row struct {
		inspect.Name
		namedClient
	}
	var rows []row
	for i := range usage {
		for _, c := range clients[usage[i].Name] {
			rows = append(rows, row{usage[i].Name, c})
		}
	}
	if rows == nil {
		return ""
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(b.Requests, a.Requests) })
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\nNAMESPACE\tPOLICY\tLIMIT\tREQUESTS/S\tLIMITED/S\tBUSIEST CLIENTS")
	for _, r := range rows[:min(len(rows), topClientRows)] {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", r.Namespace, r.Policy, r.Limit, figure(r.Requests), figure(r.Limited), keyText(r.Key))
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}

// keyText returns the key of a client for a terminal.
func keyText(key []string) string {
	parts := make([]string, len(key))
	for i, part := range key {
		parts[i] = cmp.Or(printable(part), `""`)
	}
	return cmp.Or(strings.Join(parts, " "), `""`)
}
