package plugin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// Requests shows the latest requests of a pool, as its enforcers understood them.
type Requests struct {
	Domain string // "" for all domains
	Limit  int    // highest number of requests

	// Target selects a Gateway, a route or a rule instead of a domain, as in Question.
	Target string
}

func (r Requests) run(ctx context.Context, o *Options) error {
	if r.Limit < 1 {
		return fmt.Errorf("--limit %d: write a number above 0", r.Limit)
	}
	where, err := o.connect()
	if err != nil {
		return err
	}
	enforcers, err := r.enforcers(ctx, o, where)
	if err != nil {
		return err
	}
	query := url.Values{"limit": {strconv.Itoa(r.Limit)}}
	if r.Domain != "" {
		query.Set("domain", r.Domain)
	}
	answers, problem := askAll[inspect.Requests](ctx, enforcers, http.MethodGet, "/v1/requests?"+query.Encode(), nil)
	answers = slices.DeleteFunc(answers, func(a *inspect.Requests) bool { return a == nil })
	switch {
	case len(answers) == 0:
		return problem
	case o.Output == outputJSON:
		return o.writeJSON(answers)
	}
	text := r.table(answers)
	if problem != nil {
		text += fmt.Sprintf("\nNo answer: %v\n", problem)
	}
	_, err = fmt.Fprint(o.Out, text)
	return err
}

// enforcers returns those to ask. For a target it sets the domain, which selects a route at all its Gateways.
func (r *Requests) enforcers(ctx context.Context, o *Options, where pools) ([]enforcer, error) {
	if r.Target == "" {
		return where.pool(ctx, true)
	}
	a, err := parseTarget(r.Target, o.Namespace, "", ofFlags)
	if err != nil {
		return nil, err
	}
	a.anyGateway = true
	enforcers, err := where.attach(ctx, a)
	r.Domain = a.route().Domain()
	return enforcers, err
}

// table returns a table with a line for each request, newest last.
func (r Requests) table(answers []*inspect.Requests) string {
	var all []inspect.Seen
	for _, a := range answers {
		all = append(all, a.Requests...)
	}
	if len(all) == 0 {
		return "The enforcers have not received such a request. Try it without a domain, and check which address the proxy calls.\n"
	}
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "TIME\tDOMAIN\tREQUEST\tCLIENT\tOUTCOME\tLIMIT")
	for _, s := range inspect.Latest(all, r.Limit) {
		outcome, limit := outcomeOf(&s)
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\n", s.Time.Format("15:04:05"), printable(domainCell(s.Domain)),
			printable(requestText(&s)), printable(cmp.Or(s.Source.Address, "-")), outcome, limit)
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}

// outcomeOf returns the outcome of a request, and the limit that decided. If only a limit in
// mode Shadow would have denied the request, it returns that limit.
func outcomeOf(s *inspect.Seen) (outcome, limit string) {
	switch {
	case !s.KnownDomain:
		return "unknown domain", "-"
	case s.Decided != nil:
		return s.Outcome, s.Decided.String()
	}
	for _, v := range s.Limits {
		if v.Denied {
			return "denied in Shadow", v.String()
		}
	}
	return strings.ReplaceAll(s.Outcome, "_", " "), "-"
}

// requestText returns the method and path, and the entries of Envoy's descriptors.
func requestText(s *inspect.Seen) string {
	var words []string
	if s.Method+s.Path != "" {
		words = append(words, strings.TrimSpace(s.Method+" "+s.Path))
	}
	for _, d := range s.Descriptors {
		var entries []string
		for _, e := range d.Entries {
			entries = append(entries, e.Key+"="+e.Value)
		}
		words = append(words, strings.Join(entries, ","))
	}
	return cmp.Or(strings.Join(words, " "), "-")
}

// printable escapes what a terminal would not show as text, such as control characters.
func printable(text string) string {
	if !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return text
	}
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}
