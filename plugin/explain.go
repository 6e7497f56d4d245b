package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

// Explain shows which limits apply to a request, and why.
type Explain struct {
	Question

	// Files is a file or folder of policies to use without a cluster. With "", a cluster
	// answers. "-" is Options.In.
	Files string

	// Tables has the rows for the policies in Files, each as [NAMESPACE/]NAME[:KEY_COLUMN]=FILE.
	Tables []string

	// Strict makes a warning an error. With Files, it checks all policies in them, and needs none to be selected.
	Strict bool

	// FrontEnd names the front end that sends the request, such as forward-auth, or is "". A limit that needs more than it
	// gives gets a warning.
	FrontEnd string

	// Recursive also reads the subfolders of Files.
	Recursive bool
}

func (e Explain) run(ctx context.Context, o *Options) error {
	front, err := frontEndOf(e.FrontEnd)
	if err != nil {
		return err
	}
	if front == nil {
		noteListClaims(o, e.Request.JWT)
	}
	read, err := e.readFiles(ctx, o)
	if err != nil {
		return err
	}
	explanation, warnings, err := e.answer(ctx, o, read, front)
	switch {
	case e.Strict && errors.Is(err, errSeveralDomains):
		checked := "all policies"
		if len(read.subfolders) > 0 {
			checked = "only the policies directly in " + e.Files
		}
		o.note("Checked " + checked + ". To see the limits of one, select it.")
		err = nil
	case err != nil:
	case o.Output == outputJSON:
		err = o.writeJSON(explanation)
	default:
		_, err = fmt.Fprint(o.Out, explanationText(explanation, front != nil))
	}
	if err != nil || !e.Strict {
		return err
	}
	if len(warnings) > 0 {
		return fmt.Errorf("--strict found %s:\n%s", counted(len(warnings), "warning"), strings.Join(warnings, "\n"))
	}
	verdict := e.verdict(len(read.policies))
	if o.Output == outputJSON {
		o.note(verdict)
		return nil
	}
	_, err = fmt.Fprintln(o.Out, verdict)
	return err
}

// verdict says what Strict has found to be in order. In a cluster, it sees only the limits that it explains.
func (e Explain) verdict(policies int) string {
	switch {
	case e.Files == "":
		return "These limits are valid and have no warnings."
	case policies == 1:
		return "1 policy is valid and has no warnings."
	}
	return fmt.Sprintf("%d policies are valid and have no warnings.", policies)
}

// readFiles returns the policies in Files, or none if a cluster answers.
func (e Explain) readFiles(ctx context.Context, o *Options) (*policyFiles, error) {
	if e.Files == "" {
		return &policyFiles{}, nil
	}
	read, err := readPolicies(ctx, o, []string{e.Files}, e.Recursive)
	if err != nil {
		return nil, fmt.Errorf("-f %s:\n%w", e.Files, err)
	}
	read.noteSkipped(o)
	return read, nil
}

// answer returns the explanation, and the warnings for Strict. The front end may be nil.
func (e Explain) answer(ctx context.Context, o *Options, read *policyFiles, front *capability.FrontEnd) (explanation *inspect.Explanation, warnings []string, err error) {
	if e.Files != "" {
		request, snapshot, err := e.inFiles(o, e.Files, read, front)
		if snapshot != nil {
			missing, err := loadTables(ctx, o, snapshot, e.Tables)
			if err != nil {
				return nil, nil, err
			}
			for _, p := range missing { // a warning would make Strict need the customers' data
				o.note("Note: " + missingTableText(p))
			}
			warnings = append(snapshot.Warnings(), unsupportedIn(snapshot, front)...)
		}
		if err == nil {
			explanation, err = inspect.Explain(snapshot, e.asSent(request))
		}
		if err == nil {
			warnAboutFrontEnd(explanation, front)
		}
		return explanation, warnings, err
	}
	if len(e.Tables) > 0 {
		return nil, nil, errors.New("--table needs -f, because enforcers have their own tables: add -f PATH, or remove --table")
	}
	request, enforcers, err := e.addressed(ctx, o, front)
	if err != nil {
		return nil, nil, err
	}
	explanation, err = askOne[inspect.Explanation](ctx, enforcers, http.MethodPost, "/v1/explain", e.asSent(request))
	if err != nil {
		return nil, nil, err
	}
	warnAboutFrontEnd(explanation, front)
	for i := range explanation.Limits {
		f := &explanation.Limits[i]
		for _, w := range f.Warnings {
			warnings = append(warnings, f.Namespace+"/"+f.Policy+": "+w)
		}
	}
	slices.Sort(warnings)
	return explanation, slices.Compact(warnings), nil
}

// asSent returns a copy of a request with its front end and its conflicting headers.
func (e Explain) asSent(r *inspect.Request) *inspect.Request {
	sent := *r
	sent.FrontEnd = e.FrontEnd
	sent.ConflictingHeaders = r.Conflicts
	return &sent
}

// explanationText returns a paragraph for each limit, and a summary.
func explanationText(e *inspect.Explanation, hasFrontEnd bool) string {
	var out strings.Builder
	applying := 0
	limits := len(e.Limits)
	for i := range e.Limits {
		f := &e.Limits[i]
		if f.FurtherKey {
			limits--
		} else if f.Applies {
			applying++
		}
		fmt.Fprintf(&out, "%s %s\n", f.Name, verdictText(f))
		table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
		for _, row := range rows(f) {
			fmt.Fprintln(table, "  "+strings.Join(row, "\t"))
		}
		_ = table.Flush() // to a strings.Builder
		for _, w := range f.Warnings {
			fmt.Fprintln(&out, "  Warning:", w)
		}
		if f.Advice != "" {
			fmt.Fprintln(&out, "  Advice:", f.Advice)
		}
		fmt.Fprintln(&out)
	}
	fmt.Fprintf(&out, "%d of %d limits of %s apply.\n", applying, limits, domainText(e.Domain))
	if !hasFrontEnd {
		out.WriteString(skippedText(e))
	}
	return out.String() + hiddenText(e.Hidden) + morePolicies(e)
}

// skippedText names the limits of a Gateway or route that forward auth cannot enforce. An enforcer does not know which
// implementation a Gateway has.
func skippedText(e *inspect.Explanation) string {
	var names []string
	for i := range e.Limits {
		if f := &e.Limits[i]; f.BeyondForwardAuth {
			names = append(names, f.String())
		}
	}
	if len(names) == 0 || !request.IsRouteDomain(e.Domain) {
		return ""
	}
	return fmt.Sprintf("Traefik reports no identities, claims, bodies or responses, so its Gateways skip %s.\n", strings.Join(names, ", "))
}

// morePolicies says how to see policies that the question has not selected, if there may be any.
func morePolicies(e *inspect.Explanation) string {
	switch route, isRoute := request.ParseRoute(e.Domain); {
	case len(e.Rules) > 0:
		return fmt.Sprintf("Rules with further policies: %s. To see them, ask for %s/%s/%s.\n", strings.Join(e.Rules, ", "), strings.ToLower(route.Kind), route.Name, e.Rules[0])
	case !isRoute && len(e.Limits) > 0 && len(e.Limits[0].Targets) > 0:
		return fmt.Sprintf("To see all policies that apply to a target, ask for %s.\n", e.Limits[0].Targets[0])
	}
	return ""
}

// verdictText says in words whether a limit applies.
func verdictText(f *inspect.Finding) string {
	text := "applies"
	switch missing := f.Row != nil && f.Row.TableMissing; {
	case f.Refusal != nil && f.Shadow:
		return fmt.Sprintf("is in mode Shadow, and would refuse this request with %d: %s", f.Refusal.Status, f.Refusal.Detail)
	case f.Refusal != nil:
		return fmt.Sprintf("refuses this request with %d: %s", f.Refusal.Status, f.Refusal.Detail)
	case missing && f.Applies && f.OnUnreachable == policy.Deny.String():
		text = "cannot be checked without its table, and denies with 503"
	case missing:
		text = "cannot be checked without its table, and admits"
	case !f.Applies:
		text = "does not apply"
	case f.Override != nil && f.Override.Deny:
		text = "applies, and denies this client"
	case f.Override != nil && f.Override.Unlimited:
		text = "applies, and does not limit this client"
	case f.Rate == nil && f.Credits != nil && f.Credits.Bought > 0:
		text = "applies, and only credits pay for this client, whose number is 0"
	case f.Rate == nil && f.RateFrom.Requests != "":
		text = "applies, and denies this client, whose number is 0"
	}
	if f.Paused {
		text += ", but the limits of the pool are paused: it counts, but denies nothing"
	} else if f.Shadow && f.Applies {
		text += ", in mode Shadow: it counts, but denies nothing"
	}
	if f.FurtherKey {
		text += " (another reading of the request)"
	}
	if f.Descriptor != nil {
		text += fmt.Sprintf(" (descriptor %d)", *f.Descriptor)
	}
	return text
}

// rows returns the reasons for a verdict. Each row has a keyword, its subject and its value.
func rows(f *inspect.Finding) (all [][]string) {
	if len(f.Targets) > 0 {
		all = append(all, []string{"target", strings.Join(f.Targets, ", ")})
	}
	for _, m := range f.Missing {
		all = append(all, []string{"reads", m, "which the request does not have"})
	}
	if f.Method != "" {
		all = append(all, []string{"method", fmt.Sprintf("%.200q", f.Method), "as some servers read it"})
	}
	if f.Path != "" {
		all = append(all, []string{"path", fmt.Sprintf("%.200q", f.Path), "as some servers read it"})
	}
	if f.Row != nil {
		all = append(all, []string{"row", f.Row.Key.Expression, describeRow(f.Row)})
	}
	for _, c := range f.When {
		all = append(all, []string{"when", c.Expression, failed(fmt.Sprint(c.Holds), c.Error)})
	}
	for _, p := range f.Key {
		all = append(all, []string{"key", p.Expression, failed(fmt.Sprintf("%q", p.Value), p.Error)})
	}
	if !f.Applies || f.Refusal != nil {
		return all
	}
	if s := f.Slot; s != nil {
		value := fmt.Sprintf("%q", s.Value)
		if s.Value == "" {
			value = "no value, so the request takes no slot, unless it is a reservation"
		}
		all = append(all, []string{"slot", s.Expression, failed(value, s.Error)})
	}
	all = append(all, planRows(f)...)
	switch {
	case f.AfterResponse:
		all = append(all, []string{"cost", f.CostFrom, "known after the response"})
	case f.CostFrom != "":
		all = append(all, []string{"cost", f.CostFrom, fmt.Sprint(f.Cost)})
	default:
		all = append(all, []string{"cost", fmt.Sprint(f.Cost)})
	}
	if p := f.Price; p != nil {
		prices := fmt.Sprintf("input %s, cachedInput %s, cacheWrite %s, output %s per million tokens",
			p.Input, cmp.Or(p.CachedInput, p.Input), cmp.Or(p.CacheWrite, p.Input), p.Output)
		all = append(all, []string{"price", p.Model, prices})
	}
	if f.InvalidCost != "" {
		all = append(all, []string{"invalid", f.InvalidCost, "gets 400 with onInvalidCost: Deny, with ext_proc, or with the module"})
	}
	if f.Rate != nil {
		all = append(append(all, []string{"rate", f.Rate.String()}), optionRows(f)...)
	}
	if f.OnDeny != nil {
		all = append(all, []string{"onDeny", describeOnDeny(f.OnDeny)})
	}
	if f.Counting != "" {
		all = append(all, []string{"counted", f.Counting})
	}
	switch {
	case f.Records:
		all = append(all, []string{"records", "yes, because " + f.RecordsReason})
	case f.RecordsReason != "":
		all = append(all, []string{"records", "no, because " + f.RecordsReason})
	}
	return all
}

func describeRow(r *inspect.Row) string {
	key := failed(fmt.Sprintf("%q", r.Key.Value), r.Key.Error)
	switch {
	case r.TableMissing:
		return fmt.Sprintf("%s, but the table %s is not loaded", key, r.Table)
	case r.Found:
		return fmt.Sprintf("%s, found in the table %s", key, r.Table)
	}
	return fmt.Sprintf("%s, not in the table %s, so all columns are empty", key, r.Table)
}

// planRows returns the rows that say how the client gets its rate.
func planRows(f *inspect.Finding) (all [][]string) {
	if o := f.Override; o != nil {
		selectors := o.When
		if len(o.Key) > 0 {
			selectors = append([]string{fmt.Sprintf("%q", o.Key)}, o.When...)
		}
		all = append(all, []string{"override", fmt.Sprintf("overrides[%d]", o.Index), strings.Join(selectors, " and ")})
	}
	if from := f.RateFrom.Requests; from != "" {
		number := int64(0)
		if f.Rate != nil {
			number = f.Rate.Requests
		}
		all = append(all, []string{"number", strings.Join(strings.Fields(from), " "), fmt.Sprint(number)})
	}
	if c := f.Credits; c != nil {
		all = append(all, []string{"credits", strings.Join(strings.Fields(c.Expression), " "), fmt.Sprintf("%d bought", c.Bought)})
		if c.Pack != nil {
			all = append(all, []string{"pack", c.Pack.Expression, fmt.Sprintf("%q", c.Pack.Value)})
		}
	}
	for _, failure := range f.Failures {
		all = append(all, []string{"failed", strings.Join(strings.Fields(failure.Expression), " "), failure.Error})
	}
	return all
}

func describeOnDeny(on *policy.OnDeny) string {
	text := fmt.Sprintf("status %d, format %s", cmp.Or(on.Status, http.StatusTooManyRequests), cmp.Or(on.Format, policy.Problem))
	if on.QuotaHeaders == policy.QuotaHide {
		text += ", quota hidden"
	}
	if on.Message != "" {
		text += fmt.Sprintf(", message %q", on.Message)
	}
	return text
}

// optionRows returns a row for each option of a limit that differs from its default.
func optionRows(f *inspect.Finding) (all [][]string) {
	add := func(name string, value any) {
		if !reflect.ValueOf(value).IsZero() {
			all = append(all, []string{name, fmt.Sprint(value)})
		}
	}
	add("timeZone", f.TimeZone)
	add("startDay", f.StartDay)
	add("strict", f.Strict)
	if f.Ban != "" {
		add("ban", f.Ban+", "+banStart(f))
	}
	if f.KeepAbandoned != "" {
		add("keepAbandoned", f.KeepAbandoned+": a request that ends before its response begins keeps its slot until that long after its admission")
	}
	if f.PerEndpointOf != "" {
		add("perEndpointOf", f.PerEndpointOf+": the rate is that of one endpoint; to count them, ask the cluster without -f")
	}
	if w := f.Wait; w != nil {
		add("wait", fmt.Sprintf("up to %s, in a queue of at most %d", w.UpTo, w.Requests))
	}
	add("notifyAt", f.NotifyAt)
	add("priority", f.Priority)
	add("reserved", f.Reserved)
	add("scope", f.Scope)
	add("keyVisibility", f.KeyVisibility)
	add("sharing", f.Sharing)
	add("onUnreachable", f.OnUnreachable)
	add("firstBurst", f.FirstBurst)
	add("charge", f.Charge)
	add("onInvalidCost", f.OnInvalidCost)
	if f.Refunds == "" && f.Rate != nil && !f.Rate.InFlight {
		add("refunds", policy.RefundsAllow)
	}
	return all
}

// banStart says which request begins a ban.
func banStart(f *inspect.Finding) string {
	switch {
	case f.CostFrom != "":
		return fmt.Sprintf("from the request whose cost uses up the %s", counted(int(f.Rate.Burst), "token"))
	case f.Rate.Burst == 1:
		return "from the first request that is denied"
	}
	return fmt.Sprintf("from request %d in a row, which takes the last token and still passes", f.Rate.Burst)
}

// failed adds the error of an expression to the value that is used instead of its result.
func failed(value, err string) string {
	if err == "" {
		return value
	}
	return fmt.Sprintf("%s, because the expression failed: %s", value, err)
}
