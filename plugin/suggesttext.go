package plugin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

// suggestionText returns the figures behind a suggested policy.
func suggestionText(r *suggest.Result) string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "Clients: %s.\n%s\n\n", r.KindsText(), strings.Join(r.Assumptions, "\n"))
	fmt.Fprintln(table, "PEAK PER\tMEDIAN\t90 %\t99 %\tMAX\tBASE\tLIMIT")
	for _, p := range r.Periods {
		suggested := strconv.FormatInt(p.Limit, 10)
		if p.Limit == 0 {
			suggested = "none: " + p.Omitted
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%d\t%s\n", p.Name, p.Median, p.P90, p.P99, p.Max, p.Base, suggested)
	}
	fmt.Fprintln(table)
	writeHistograms(table, r.Periods)
	fmt.Fprintf(table, "\n%s\n", strings.Join(clientLines("BUSIEST CLIENTS", r.Busiest), ""))
	writeCandidates(table, r)
	_ = table.Flush() // to a strings.Builder
	writeDenied(&out, r)
	if r.Hint != nil {
		fmt.Fprintf(&out, "\n%s\n  --when '%s'\n", r.Hint.Message, r.Hint.When)
	}
	return out.String()
}

// writeCandidates writes a table of the candidates. Each percentage is of the requests of that group of clients.
func writeCandidates(w io.Writer, r *suggest.Result) {
	denials := func(d suggest.Denials, requests int64) string {
		if d.Clients == 0 {
			return "none"
		}
		return fmt.Sprintf("%s, %s (%s)", counted(d.Clients, "client"), counted(int(d.Requests), "request"), percentOf(d.Requests, requests))
	}
	fmt.Fprintln(w, "HEADROOM\tSECOND\tMINUTE\tHOUR\tDENIED BROWSERS\tDENIED OTHERS")
	for _, c := range r.Candidates {
		fmt.Fprint(w, c.Headroom)
		if c.Chosen {
			fmt.Fprint(w, " (chosen)")
		}
		for _, requests := range c.Limits {
			if requests == 0 {
				fmt.Fprint(w, "\t-")
			} else {
				fmt.Fprintf(w, "\t%d", requests)
			}
		}
		fmt.Fprintf(w, "\t%s\t%s\n", denials(c.Browsers, r.BrowserRequests), denials(c.Others, r.Requests-r.BrowserRequests))
	}
}

// writeDenied lists the denied clients. Paths and agents are long, so they get lines of their own.
func writeDenied(w io.Writer, r *suggest.Result) {
	if r.DeniedClients == 0 {
		fmt.Fprintln(w, "\nThe policy would deny no request of the log.")
		return
	}
	fmt.Fprintf(w, "\nThe policy would deny %d of %d clients (%s) at least once. They sent %s of the requests.\n",
		r.DeniedClients, r.Clients, percentOf(int64(r.DeniedClients), int64(r.Clients)), percentOf(r.RequestsOfDenied, r.Requests))
	lines := clientLines("DENIED CLIENTS", r.Denied)
	fmt.Fprint(w, lines[0])
	for i, c := range r.Denied {
		fmt.Fprint(w, lines[i+1])
		if c.Path != "" {
			fmt.Fprintln(w, "  top path:", c.Path)
		}
		if c.Agent != "" {
			fmt.Fprintln(w, "  agent:   ", c.Agent)
		}
	}
	if more := r.DeniedClients - len(r.Denied); more > 0 {
		fmt.Fprintf(w, "and %d more; --top lists them\n", more)
	}
}

// writeHistograms draws a row of bars for each period. The height of a bar is its number of clients.
func writeHistograms(w io.Writer, periods []suggest.Period) {
	var axis strings.Builder
	for _, b := range periods[len(periods)-1].Histogram { // the longest period has the highest peaks
		fmt.Fprintf(&axis, "%-4s", powerText(b.UpTo))
	}
	fmt.Fprintf(w, "PEAK UP TO\t%s\n", strings.TrimSpace(axis.String()))
	heights := []rune(" ▁▂▃▄▅▆▇█")
	for _, p := range periods {
		most := slices.MaxFunc(p.Histogram, func(a, b suggest.Bucket) int { return a.Clients - b.Clients }).Clients
		var bars strings.Builder
		for _, b := range p.Histogram {
			height := (b.Clients*(len(heights)-1) + most - 1) / most // rounded up, so that one outlier shows
			bars.WriteString(strings.Repeat(string(heights[height]), 3) + " ")
		}
		fmt.Fprintf(w, "per %s\t%s\n", p.Name, strings.TrimRight(bars.String(), " "))
	}
}

// powerText returns a power of two in up to three characters, such as 512, 16k or .5M.
func powerText(n int64) string {
	switch {
	case n < 1<<10:
		return strconv.FormatInt(n, 10)
	case n < 1<<17:
		return fmt.Sprintf("%dk", n>>10)
	case n < 1<<20:
		return fmt.Sprintf(".%dM", n*10>>20)
	}
	return fmt.Sprintf("%dM", n>>20)
}

// clientLines returns the heading of a table, and a line for each client. The key is the last column, because it may be long.
func clientLines(title string, clients []suggest.Client) []string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "REQUESTS\tDENIED\tSECOND\tMINUTE\tHOUR\tEXCEEDS\tKIND\t%s\n", title)
	for _, c := range clients {
		fmt.Fprintf(table, "%d\t%d\t%d\t%d\t%d\t%s\t%s\t%s\n", c.Requests, c.Denied, c.Peaks[0], c.Peaks[1], c.Peaks[2],
			cmp.Or(strings.Join(c.Exceeds, ", "), "-"), c.Kind, loggedKeyText(c.Key))
	}
	_ = table.Flush() // to a strings.Builder
	return slices.Collect(strings.Lines(out.String()))
}
