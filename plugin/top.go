package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// Top shows how much limits admit and deny, lists the clients that are denied most or shut out, and names the busiest
// clients of limits with keyVisibility: Plain. It updates the figures until it is stopped.
type Top struct {
	Policy   string // "" for all policies in the namespace
	All      bool   // show all namespaces
	Interval time.Duration
	Once     bool // stop after the first figures
}

const (
	// MinInterval is the shortest Interval of Top.
	MinInterval = 100 * time.Millisecond

	// refreshRounds is the number of updates after which Top looks up the policies and their
	// enforcers again.
	refreshRounds = 10
)

func (t Top) run(ctx context.Context, o *Options) error {
	switch {
	case t.Interval < MinInterval:
		return fmt.Errorf("--interval %v: write %v or more", t.Interval, MinInterval)
	case t.All && t.Policy != "":
		return errors.New("-A selects the policies of all namespaces: remove it, or the policy's name")
	}
	where, err := o.connect()
	if err != nil {
		return err
	}
	every := time.NewTicker(t.Interval)
	defer every.Stop()
	var scopes []scope
	var m meter
	for round := 0; ; round++ {
		if round%refreshRounds == 0 {
			if scopes, err = where.scopes(ctx, t.Policy, t.All); err != nil {
				return err
			}
		}
		usage, problem := m.measure(ctx, scopes)
		if len(m.last) == 0 && problem != nil {
			return problem
		}
		clients, err := namedClients(ctx, scopes, usage)
		if round > 0 { // a rate needs two measurements
			recent, notes := recentClients(ctx, scopes)
			err = t.write(o, usage, clients, recent, cmp.Or(problem, err))
			for _, note := range notes {
				o.writeNote(note)
			}
			if err != nil || t.Once {
				return err
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-every.C:
		}
	}
}

// write writes the figures. On a terminal, they replace the previous ones.
func (t Top) write(o *Options, usage []Usage, clients map[inspect.Name][]namedClient, recent *inspect.Recent, problem error) error {
	if o.Output == outputJSON {
		type withClients struct {
			Usage
			Clients []namedClient `json:"clients,omitempty"`

			Denied   []inspect.RecentClient `json:"deniedClients,omitempty"`
			MoreBans int                    `json:"moreBans,omitempty"` // whose clients no enforcer remembers
		}
		var all []withClients
		for i := range usage {
			denied := recent.Of(func(n inspect.Name) bool { return n == usage[i].Name }).List(len(recent.Clients))
			all = append(all, withClients{usage[i], clients[usage[i].Name], denied.Clients, denied.MoreBans})
		}
		return o.writeJSON(all)
	}
	text := usageTable(usage, o.Terminal) + clientTable(usage, clients) + deniedTable(recent)
	if problem != nil {
		text += fmt.Sprintf("\nNo answer: %v\n", problem)
	}
	switch {
	case t.Once:
	case o.Terminal:
		const home, clear = "\x1b[H", "\x1b[J"
		text = home + clear + text
	default:
		text += "\n"
	}
	_, err := fmt.Fprint(o.Out, text)
	return err
}

// usageTable returns a table with a line for each limit. The bar is the last column, because
// tabwriter would count its colour codes as characters.
func usageTable(usage []Usage, colours bool) string {
	if len(usage) == 0 {
		return "No policy is in force here. Use -A to show all namespaces.\n"
	}
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "NAMESPACE\tPOLICY\tLIMIT\tADMITTED/S\tLIMITED/S\tKEYS\tOVER\tLOAD")
	for i := range usage {
		u := &usage[i]
		part, label, colour := u.load()
		drawn := bar(part)
		if colours && part > 0 {
			drawn = colour + drawn + plain
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%d\t%.1f%%\t%s %s\n", u.Namespace, u.Policy, u.Limit,
			figure(u.Admitted), figure(u.Limited), u.ActiveKeys, 100*u.OverAdmission, drawn, label)
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}

const red, green, plain = "\x1b[31m", "\x1b[32m", "\x1b[0m"

// load returns the fraction that the bar of a limit shows, with a label and a colour. If all
// requests share one counter, it is the used fraction of the capacity. Otherwise it is the
// fraction of denied tokens.
func (u *Usage) load() (part float64, label, colour string) {
	requested := u.Admitted + u.Limited
	switch {
	case u.NeverMatched:
		label = "never matched"
	case u.Shares != nil:
		used := u.Admitted
		if u.Shares.InFlight {
			used = u.Shares.Used
		}
		part = used / u.Shares.Capacity
		label = sharesText(u.Shares, used)
		colour = green
	case u.Capacity > 0:
		part = u.Admitted / u.Capacity
		label = fmt.Sprintf("%.0f%% of %s/s", 100*part, figure(u.Capacity))
		colour = green
	case requested == 0:
		label = "idle"
	default:
		part = u.Limited / requested
		colour = red
		label = fmt.Sprintf("%.0f%% limited", 100*part)
	}
	if u.Limited > 0 {
		colour = red
	}
	if u.Shadow {
		label += " (Shadow)"
	}
	return part, label, colour
}

// bar draws a fraction from 0 to 1, ten characters wide. Only 0 gives an empty bar, and only 1
// a full one.
func bar(part float64) string {
	const width = 10
	filled := min(max(int(part*width+.5), 0), width)
	switch {
	case part > 0 && filled == 0:
		filled = 1
	case part < 1 && filled == width:
		filled = width - 1
	}
	return "[" + strings.Repeat("#", filled) + strings.Repeat("-", width-filled) + "]"
}

// figure formats a number with about three significant digits.
func figure(v float64) string {
	switch {
	case v == 0:
		return "0"
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}
