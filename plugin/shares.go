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
	"time"

	"github.com/sluice-dev/sluice/enforcer/inspect"
	"github.com/sluice-dev/sluice/enforcer/report"
)

// Shares shows how the clients of a policy share its capacities.
type Shares struct {
	Policy   string
	Interval time.Duration // for which the enforcers sample requests
}

// shownClients is the number of clients of one capacity in the table.
const shownClients = 30

// capacity is a limit with algorithm FairShare, and its busiest clients.
type capacity struct {
	inspect.Name
	report.Shares
	Clients []inspect.Share `json:"clients"`
}

func (s Shares) run(ctx context.Context, o *Options) error {
	where, err := o.connect()
	if err != nil {
		return err
	}
	t, err := where.find(ctx, s.Policy)
	if err != nil {
		return err
	}
	_, _ = askAll[inspect.Shares](ctx, t.enforcers, http.MethodGet, "/v1/shares", nil) // the next call reports errors
	if o.Err != nil {
		fmt.Fprintf(o.Err, "Sampling requests for %v.\n", s.Interval)
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(s.Interval):
	}
	samples, problem := askAll[inspect.Shares](ctx, t.enforcers, http.MethodGet, "/v1/shares", nil)
	states, err := askAll[report.State](ctx, t.enforcers, http.MethodGet, "/v1/state", nil)
	all, problem := capacitiesOf(t, states, samples), cmp.Or(problem, err)
	switch {
	case len(all) == 0:
		return errors.Join(fmt.Errorf("no enforcer reports shares of policy %s/%s: give a limit algorithm FairShare, and with --enforcer name all enforcers", t.namespace, t.policy), problem)
	case o.Output == outputJSON:
		return o.writeJSON(all)
	}
	var texts []string
	for i := range all {
		texts = append(texts, all[i].table())
	}
	if problem != nil {
		texts = append(texts, fmt.Sprintf("No answer: %v\n", problem))
	}
	_, err = fmt.Fprint(o.Out, strings.Join(texts, "\n"))
	return err
}

// capacitiesOf returns the capacities of a policy, ordered by name.
func capacitiesOf(t *target, states []*report.State, samples []*inspect.Shares) (all []capacity) {
	for _, state := range slices.DeleteFunc(states, func(s *report.State) bool { return s == nil }) {
		for _, p := range state.Policies {
			for _, l := range p.Limits {
				if p.Namespace == t.namespace && p.Name == t.policy && l.Shares != nil {
					name := inspect.Name{Namespace: p.Namespace, Policy: p.Name, Limit: l.Name}
					all = append(all, capacity{name, *l.Shares, clientsOf(name, samples)})
				}
			}
		}
	}
	slices.SortFunc(all, func(a, b capacity) int { return cmp.Compare(a.Limit, b.Limit) })
	return all
}

// sumClients adds up the samples of all enforcers, for each limit. A sample may be nil.
func sumClients(samples []*inspect.Shares) map[inspect.Name][]inspect.Share {
	all, at := map[inspect.Name][]inspect.Share{}, map[string]int{}
	for _, sample := range samples {
		for _, c := range cmp.Or(sample, &inspect.Shares{}).Clients {
			i, known := at[c.ID()]
			if !known {
				at[c.ID()], all[c.Name] = len(all[c.Name]), append(all[c.Name], c)
				continue
			}
			sum := &all[c.Name][i]
			sum.Asked, sum.Denied = sum.Asked+c.Asked, sum.Denied+c.Denied
			if sum.PlainKey == nil { // enforcers of older releases send none
				sum.PlainKey = c.PlainKey
			}
		}
	}
	return all
}

// clientsOf returns the clients of a capacity. Those with the most denials come first.
func clientsOf(name inspect.Name, samples []*inspect.Shares) []inspect.Share {
	all := append([]inspect.Share{}, sumClients(samples)[name]...)
	slices.SortStableFunc(all, func(a, b inspect.Share) int {
		return cmp.Or(cmp.Compare(b.Denied, a.Denied), cmp.Compare(b.Asked, a.Asked))
	})
	return all
}

func (c *capacity) table() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s: %s\n", c.Name, sharesText(&c.Shares, c.Used))
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "CLIENT\tOVERRIDE\tWEIGHT\tGUARANTEED\tSHARE\tCALLS/S\tDENIED/S")
	for _, client := range c.Clients[:min(len(c.Clients), shownClients)] {
		override := "-"
		if client.Override != nil {
			override = fmt.Sprint(*client.Override)
		}
		key := client.Key
		if client.PlainKey != nil {
			key = client.PlainKey
		}
		share := func(level float64) string { return figure(min(c.Capacity, max(client.Minimum, client.Weight*level))) }
		fmt.Fprintf(table, "%s\t%s\t%.0f\t%s\t%s\t%s\t%s\n", keyText(key), override, client.Weight,
			share(c.Guaranteed), share(c.Share), figure(client.Asked), figure(client.Denied))
	}
	_ = table.Flush() // to a strings.Builder
	if more := len(c.Clients) - shownClients; more > 0 {
		fmt.Fprintf(&out, "-o json has %d more clients.\n", more)
	}
	return out.String()
}

// sharesText describes a capacity of which so much is used.
func sharesText(s *report.Shares, used float64) string {
	total := figure(s.Capacity) + "/s"
	if s.InFlight {
		total = fmt.Sprintf("%.0f in flight", s.Capacity)
	}
	return fmt.Sprintf("%.0f%% of %s, %d of %d clients held back", 100*used/s.Capacity, total, s.HeldBack, s.Active)
}
