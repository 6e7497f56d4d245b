package plugin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

// askRecent returns the recent clients of a pool, and the names of the enforcers that keep none.
func askRecent(ctx context.Context, enforcers []enforcer) (_ *inspect.Recent, dropIns []string, _ error) {
	answers, problem := askAll[inspect.Shares](ctx, enforcers, http.MethodGet, "/v1/shares?recent=true", nil)
	var all []*inspect.Recent
	for i, a := range answers {
		switch {
		case a == nil:
		case a.Recent == nil:
			dropIns = append(dropIns, enforcers[i].name)
		default:
			all = append(all, a.Recent)
		}
	}
	return inspect.JoinRecent(all...), dropIns, problem
}

// recentClients returns those of the selected limits, and a note for each reason why some may be missing.
func recentClients(ctx context.Context, scopes []scope) (_ *inspect.Recent, notes []string) {
	var all []*inspect.Recent
	var dropIns []string
	var problem error
	for _, s := range scopes {
		recent, names, err := askRecent(ctx, s.enforcers)
		all = append(all, recent.Of(func(n inspect.Name) bool { return s.selects(n.Namespace, n.Policy) }))
		dropIns = append(dropIns, names...)
		problem = errors.Join(problem, err)
	}
	joined := inspect.JoinRecent(all...)
	if len(dropIns) > 0 {
		notes = append(notes, fmt.Sprintf("These enforcers do not list denied clients, because they run the rules of envoyproxy/ratelimit: %s.", strings.Join(dropIns, ", ")))
	}
	if problem != nil && ctx.Err() == nil {
		notes = append(notes, fmt.Sprintf("Denied clients may be missing: %v", problem))
	}
	return joined, notes
}

// writeNote tells the user what an answer lacks, apart from the output that scripts read.
func (o *Options) writeNote(text string) {
	if o.Err != nil {
		fmt.Fprintln(o.Err, printableLines(text))
	}
}

// deniedTable returns a table of the clients that are denied most or shut out, or "" without any. It offers hashes for copying even
// where names are allowed, because a client can choose a name such as *, which an override would read as a pattern.
func deniedTable(recent *inspect.Recent) string {
	listing := recent.List(topClients)
	clients := listing.Clients
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	if len(clients) > 0 {
		fmt.Fprintf(table, "\nNAMESPACE\tPOLICY\tLIMIT\tDENIED/%dM\tSTATE\tCLIENT\tKNOWN AS\n", inspect.DeniedMinutes)
	}
	for i := range clients {
		c := &clients[i]
		fmt.Fprintf(table, "%s\t%s\t%s\t%d\t%s\t%s\t%s\n", c.Namespace, c.Policy, c.Limit, c.Denied+c.WouldDeny, stateOfClient(c), hashesText(c.Hashes), knownAs(c))
	}
	_ = table.Flush() // to a strings.Builder
	if listing.IsCut {
		fmt.Fprintln(&out, "\nThis list is cut. -o json lists all clients that the enforcers remember.")
	}
	if listing.MoreBans > 0 {
		fmt.Fprintf(&out, "\n%s not shown: no enforcer remembers the client. kubectl sluice keys shows a ban by the client's own value.\n", counted(listing.MoreBans, "more ban"))
	}
	return out.String()
}

func stateOfClient(c *inspect.RecentClient) string {
	switch {
	case !c.WouldBanUntil.IsZero():
		return "would be banned until " + utcText(c.WouldBanUntil) + " (Shadow)"
	case c.Shadow:
		return "would be denied (Shadow)"
	case c.Blocked:
		return "blocked by an override"
	case !c.BannedUntil.IsZero():
		return "banned until " + utcText(c.BannedUntil)
	case c.UsedUp && c.UsedUpUntil.IsZero():
		return "no quota and no credits left"
	case c.UsedUp:
		return "quota used up until " + utcText(c.UsedUpUntil)
	}
	return "last denied at " + c.LastDenied.UTC().Format(time.TimeOnly+" MST")
}

// knownAs returns a client's name or network, if it may be shown.
func knownAs(c *inspect.RecentClient) string {
	switch {
	case c.PlainKey != nil:
		return keyText(c.PlainKey)
	case slices.ContainsFunc(c.Key, func(part string) bool { return !clientname.IsHash(part) || part[0] != '#' }):
		return keyText(c.Key)
	}
	return "-"
}
