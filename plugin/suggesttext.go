package plugin

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/suggest"
)

// suggestionText returns the figures behind a suggested policy.
func suggestionText(r *suggest.Result) string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "PEAK PER\tMEDIAN\t90 %\t99 %\tMAX\tLIMIT")
	for _, p := range r.Periods {
		suggested := strconv.FormatInt(p.Limit, 10)
		if p.Limit == 0 {
			suggested = "none: " + p.Omitted
		}
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%d\t%s\n", p.Name, p.Median, p.P90, p.P99, p.Max, suggested)
	}
	fmt.Fprintln(table)
	writeHistograms(table, r.Periods)
	fmt.Fprintln(table)
	writePeaks(table, "BUSIEST CLIENTS", r.Busiest)
	if r.DeniedClients == 0 {
		fmt.Fprintln(table, "\nThe policy would deny no request of the log.")
	} else {
		fmt.Fprintf(table, "\nThe policy would deny %d of %d clients (%s) at least once. They sent %s of the requests.\n",
			r.DeniedClients, r.Clients, percentOf(int64(r.DeniedClients), int64(r.Clients)), percentOf(r.RequestsOfDenied, r.Requests))
		writePeaks(table, "DENIED CLIENTS", r.Denied)
	}
	if more := r.DeniedClients - len(r.Denied); more > 0 {
		fmt.Fprintf(table, "and %d more; --top lists them\n", more)
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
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

// writePeaks writes a table of clients. The key is the last column, because it may be long.
func writePeaks(w io.Writer, title string, clients []suggest.Client) {
	fmt.Fprintf(w, "REQUESTS\tSECOND\tMINUTE\tHOUR\tEXCEEDS\t%s\n", title)
	for _, c := range clients {
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%s\t%s\n", c.Requests, c.Peaks[0], c.Peaks[1], c.Peaks[2],
			cmp.Or(strings.Join(c.Exceeds, ", "), "-"), loggedKeyText(c.Key))
	}
}
