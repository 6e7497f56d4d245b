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

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
)

// Shares shows how the clients of a policy share its capacities.
type Shares struct {
	Policy   string
	Interval time.Duration // for which the enforcers sample requests
}

// shownClients is the number of clients of one capacity in the table.
const shownClients = 30

// capacity is a limit with algorithm FairShare or with a queue, and its busiest clients.
type capacity struct {
	inspect.Name
	*report.Shares                 // nil without FairShare
	Queued         bool            `json:"queued,omitempty"` // the limit has wait
	Clients        []inspect.Share `json:"clients"`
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
	all := capacitiesOf(t, states, samples)
	problem = cmp.Or(problem, err)
	switch {
	case len(all) == 0:
		return errors.Join(fmt.Errorf("no enforcer reports shares of policy %s/%s: give a limit algorithm FairShare, or inFlight and wait, and with --enforcer name all enforcers", t.namespace, t.policy), problem)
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
					all = append(all, capacity{Name: name, Shares: l.Shares, Clients: clientsOf(name, samples)})
				}
			}
		}
	}
	for _, q := range queuesOf(samples) {
		if q.Namespace != t.namespace || q.Policy != t.policy {
			continue
		}
		i := slices.IndexFunc(all, func(c capacity) bool { return c.Name == q.Name })
		if i < 0 {
			i = len(all)
			all = append(all, capacity{Name: q.Name})
		}
		all[i].Queued = true
		all[i].Clients = q.Clients
	}
	slices.SortFunc(all, func(a, b capacity) int { return cmp.Compare(a.Limit, b.Limit) })
	return all
}

// queuesOf joins the queues of all enforcers. A sample may be nil.
func queuesOf(samples []*inspect.Shares) []inspect.Queue {
	var all inspect.Shares
	for _, sample := range samples {
		if sample != nil {
			all.Queues = append(all.Queues, sample.Queues...)
			all.Clients = append(all.Clients, sample.Clients...)
		}
	}
	return inspect.JoinQueues(all.Queues, all.Clients)
}

// sumClients adds up the samples of all enforcers, for each limit. A sample may be nil.
func sumClients(samples []*inspect.Shares) map[inspect.Name][]inspect.Share {
	all := map[inspect.Name][]inspect.Share{}
	at := map[string]int{}
	for _, sample := range samples {
		for _, c := range cmp.Or(sample, &inspect.Shares{}).Clients {
			i, known := at[c.ID()]
			if !known {
				at[c.ID()] = len(all[c.Name])
				all[c.Name] = append(all[c.Name], c)
				continue
			}
			sum := &all[c.Name][i]
			sum.Asked += c.Asked
			sum.Denied += c.Denied
			if sum.PlainKey == nil {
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

func (c *capacity) queuesForSlots() bool { return c.Queued && (c.Shares == nil || c.InFlight) }

func (c *capacity) table() string {
	var out strings.Builder
	summary := "requests wait for slots"
	columns := "GUARANTEED\tSHARE"
	if c.Shares != nil {
		summary = sharesText(c.Shares, c.Used)
	}
	if c.Queued {
		columns = "WAITING\tLONGEST WAIT"
	}
	if c.queuesForSlots() {
		columns = "SLOTS\t" + columns
	}
	fmt.Fprintf(&out, "%s: %s\n", c.Name, summary)
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintf(table, "CLIENT\tOVERRIDE\tWEIGHT\t%s\tCALLS/S\tDENIED/S\n", columns)
	for i := range min(len(c.Clients), shownClients) {
		fmt.Fprintln(table, c.row(&c.Clients[i]))
	}
	_ = table.Flush() // to a strings.Builder
	if more := len(c.Clients) - shownClients; more > 0 {
		fmt.Fprintf(&out, "-o json has %d more clients.\n", more)
	}
	return out.String()
}

// row returns the cells of a client, separated by tabs.
func (c *capacity) row(client *inspect.Share) string {
	key := keyText(client.Key)
	override := "-"
	weight := "-"
	switch {
	case client.PlainKey != nil:
		key = keyText(client.PlainKey)
	case client.Key == nil && c.Queued:
		key = "(not sampled)"
	}
	if client.Override != nil {
		override = fmt.Sprint(*client.Override)
	}
	if client.Weight > 0 {
		weight = fmt.Sprintf("%.0f", client.Weight)
	}
	cells := []string{key, override, weight}
	if c.queuesForSlots() {
		cells = append(cells, fmt.Sprint(client.Slots))
	}
	if c.Queued {
		cells = append(cells, fmt.Sprint(client.Waiting), fmt.Sprintf("%.0fms", 1000*client.WaitSeconds))
	} else {
		share := func(level float64) string { return figure(min(c.Capacity, max(client.Minimum, client.Weight*level))) }
		cells = append(cells, share(c.Guaranteed), share(c.Share))
	}
	return strings.Join(append(cells, figure(client.Asked), figure(client.Denied)), "\t")
}

// sharesText describes a capacity of which so much is used.
func sharesText(s *report.Shares, used float64) string {
	total := figure(s.Capacity) + "/s"
	if s.InFlight {
		total = fmt.Sprintf("%.0f in flight", s.Capacity)
	}
	return fmt.Sprintf("%.0f%% of %s, %d of %d clients held back", 100*used/s.Capacity, total, s.HeldBack, s.Active)
}
