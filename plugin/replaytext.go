package plugin

import (
	"cmp"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
)

// replayText returns the warnings, a table of the limits, the most denied clients of each, and the total.
func replayText(r *replay.Result) string {
	var out strings.Builder
	out.WriteString(logText(&r.Log, r.Requests, r.Warnings))
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "LIMIT\tRATE\tREQUESTS\tDENIED\tCLIENTS\tDENIED CLIENTS")
	for i := range r.Limits {
		l := &r.Limits[i]
		atLeast := ""
		name := l.Name
		if l.Shadow {
			name += " (Shadow)"
		}
		if l.ClientsCapped {
			atLeast = "+"
		}
		if l.Skipped != "" {
			fmt.Fprintf(table, "%s\t%s\t-\tnot replayed\t-\t-\n", name, l.Rate)
			continue
		}
		fmt.Fprintf(table, "%s\t%s\t%d\t%d (%s)\t%d%s\t%d%s (%s)\n", name, l.Rate, l.Requests, l.Denied, percentOf(l.Denied, l.Requests),
			l.Clients, atLeast, l.DeniedClients, atLeast, percentOf(l.DeniedClients, l.Clients))
	}
	_ = table.Flush() // to a strings.Builder
	for i := range r.Limits {
		writeMostDenied(&out, &r.Limits[i])
	}
	fmt.Fprintf(&out, "\n%d of %s (%s) would be denied", r.Denied, counted(int(r.Requests), "request"), percentOf(r.Denied, r.Requests))
	if r.Enforced < r.Denied {
		fmt.Fprintf(&out, ", %d of them only by limits in mode Shadow", r.Denied-r.Enforced)
	}
	return out.String() + ".\n"
}

// writeMostDenied writes a table of clients. The key is the last column, because it may be long.
func writeMostDenied(out *strings.Builder, l *replay.Limit) {
	if len(l.MostDenied) == 0 || len(l.Key) == 0 {
		return
	}
	fmt.Fprintf(out, "\nMost denied by %s:\n", l.Name)
	table := tabwriter.NewWriter(out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "  REQUESTS\tDENIED\tFIRST DENIED\tLAST DENIED\tCLIENT")
	for _, c := range l.MostDenied {
		fmt.Fprintf(table, "  %d\t%d (%s)\t%s\t%s\t%s\n", c.Requests, c.Denied, percentOf(c.Denied, c.Requests),
			c.FirstDenied.Format(time.DateTime), c.LastDenied.Format(time.DateTime), loggedKeyText(c.Key))
	}
	_ = table.Flush() // to a strings.Builder
	if more := l.DeniedClients - int64(len(l.MostDenied)); more > 0 {
		fmt.Fprintf(out, "  and %d more; --top lists them\n", more)
	}
}

// loggedKeyText joins the values of a key from a log, which are printable already.
func loggedKeyText(key []string) string {
	parts := make([]string, len(key))
	for i, part := range key {
		parts[i] = cmp.Or(part, "(empty)")
	}
	return strings.Join(parts, ", ")
}

// percentOf formats a part of a whole. Only 0 gives 0%, and only the whole 100%.
func percentOf(part, whole int64) string {
	switch percent := 100 * float64(part) / float64(max(1, whole)); {
	case part == 0:
		return "0%"
	case percent < 0.01:
		return "<0.01%"
	case percent > 99.9 && part < whole:
		return ">99.9%"
	default:
		return figure(percent) + "%"
	}
}
