package plugin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Members shows the enforcers of a pool, and its guests: the enforcers outside the pool's pods, such as
// those inside Envoy.
type Members struct{}

// member is one enforcer of a pool.
type member struct {
	report.Guest
	Kind string `json:"kind"` // enforcer or guest

	// Connected is the number of other members that it hears. Guests do not report it.
	Connected *int `json:"connected,omitempty"`

	// OverTCP has the members to which it sends by TCP, because UDP does not pass. Guests do not report it.
	OverTCP []string `json:"overTCP,omitempty"`
}

func (Members) run(ctx context.Context, o *Options) error {
	enforcers, err := o.pool(ctx)
	if err != nil {
		return err
	}
	answers, problem := askAll[report.State](ctx, enforcers, http.MethodGet, "/v1/state", nil)
	answers = slices.DeleteFunc(answers, func(a *report.State) bool { return a == nil })
	switch all := membersOf(answers); {
	case len(answers) == 0:
		return problem
	case o.Output == outputJSON:
		return o.writeJSON(all)
	default:
		text := memberTable(all) + noteOnTCP(all)
		if problem != nil {
			text += fmt.Sprintf("\nNo answer: %v\n", problem)
		}
		_, err = fmt.Fprint(o.Out, text)
		return err
	}
}

// membersOf returns the enforcers, and then their guests, ordered by name.
func membersOf(states []*report.State) (all []member) {
	guests := map[string]report.Guest{}
	for _, s := range states {
		m := member{Kind: "enforcer", Guest: report.Guest{Node: s.Node, Version: s.Version, Refused: s.Refused, GossipKeys: s.GossipKeys, LastHeard: s.Now}}
		if s.Document != nil {
			m.Document = s.Document.Digest
		}
		heard := 0
		for _, p := range s.Peers {
			if p.LastHeard != nil {
				heard++
			}
			if p.OverTCP {
				m.OverTCP = append(m.OverTCP, cmp.Or(p.Node, p.Address))
			}
		}
		m.Connected = &heard
		all = append(all, m)
		for _, g := range s.Guests {
			if g.LastHeard.After(guests[g.Node].LastHeard) {
				guests[g.Node] = g
			}
		}
	}
	for _, g := range guests {
		all = append(all, member{Kind: "guest", Guest: g})
	}
	slices.SortFunc(all, func(a, b member) int { return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Node, b.Node)) })
	return all
}

func memberTable(all []member) string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "NAME\tKIND\tVERSION\tPOLICIES\tCONNECTED\tPROBLEM")
	for _, m := range all {
		connected := "-"
		if m.Connected != nil {
			connected = fmt.Sprint(*m.Connected)
		}
		policies := cmp.Or(m.Document[:min(len(m.Document), 8)], "none yet")
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", printable(m.Node), m.Kind, printable(cmp.Or(m.Version, "-")),
			policies, connected, printable(cmp.Or(m.Refused, "-")))
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}

// noteOnTCP names the members that some enforcer reaches only by TCP, or returns "".
func noteOnTCP(all []member) string {
	var names []string
	for _, m := range all {
		names = append(names, m.OverTCP...)
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("\nThese members share counts by TCP, because UDP does not pass: %s\n", printable(strings.Join(slices.Compact(names), ", ")))
}
