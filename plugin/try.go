package plugin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/request"
)

// Try shows how every enforcer would answer a request. Nothing is charged.
type Try struct{ Question }

func (t Try) run(ctx context.Context, o *Options) error {
	question, enforcers, err := t.addressed(ctx, o, nil)
	if err != nil {
		return err
	}
	answers, err := askAll[inspect.Answer](ctx, enforcers, http.MethodPost, "/v1/try", question)
	answers = slices.DeleteFunc(answers, func(a *inspect.Answer) bool { return a == nil })
	switch {
	case len(answers) == 0:
		return err
	case o.Output == outputJSON:
		return o.writeJSON(answers)
	}
	useOwners(answers)
	text := answersText(answers)
	if err != nil {
		text += fmt.Sprintf("\nNo answer: %v\n", err)
	}
	_, err = fmt.Fprint(o.Out, text)
	return err
}

// useOwners completes the answers for exactly shared limits. Each count has an owner, and the
// other enforcers may not know it. So the owner's verdict replaces theirs, if the owner
// answered. Each answer then shows what its enforcer would decide after asking the owners.
func useOwners(answers []*inspect.Answer) {
	by := map[string]*inspect.Answer{}
	for _, a := range answers {
		by[a.Node] = a
	}
	for _, a := range answers {
		for i := range a.Limits {
			v := &a.Limits[i]
			if owned := verdictAt(by[v.KeptBy], i, v.Name); owned != nil && owned.KeptBy == v.KeptBy {
				*v = *owned
			}
			if v.Credits != nil {
				useOwnerOfCredits(v, verdictAt(by[v.Credits.KeptBy], i, v.Name))
			}
		}
		decide(a)
	}
}

// verdictAt returns the verdict at a position of an answer, which may be nil. It returns nil if that is of another limit.
func verdictAt(a *inspect.Answer, i int, name inspect.Name) *inspect.Verdict {
	if a == nil || i >= len(a.Limits) || a.Limits[i].Name != name {
		return nil
	}
	return &a.Limits[i]
}

// useOwnerOfCredits completes a verdict with that of the enforcer that owns its credits, which may be nil.
func useOwnerOfCredits(v, owned *inspect.Verdict) {
	if owned == nil || owned.Credits == nil {
		return
	}
	credits := *owned.Credits
	credits.Needed = v.Credits.Needed
	v.Credits = &credits
	v.Denied = credits.Needed && !credits.Enough
	if v.Denied && v.RetryAfter == "" && v.ResetAfter != "0s" {
		v.RetryAfter = v.ResetAfter
	}
}

// decide sets the outcome of an answer according to its limits.
func decide(a *inspect.Answer) {
	for i := range a.Limits {
		if v := &a.Limits[i]; v.Denied && !v.Shadow {
			if a.Outcome != denied {
				a.Outcome = denied
				a.Decided = &v.Name
			}
			return
		}
	}
	if a.Outcome == denied {
		a.Outcome = admitted
	}
}

// answersText returns the strictest answer, and names the enforcers with another outcome.
// Enforcers that a client does not use learn of its usage a little later.
func answersText(answers []*inspect.Answer) string {
	strictest := slices.MinFunc(answers, func(a, b *inspect.Answer) int {
		return cmp.Or(cmp.Compare(leniency(a), leniency(b)), cmp.Compare(left(a), left(b)))
	})
	var out strings.Builder
	fmt.Fprint(&out, strictest.Outcome)
	if strictest.Decided != nil {
		fmt.Fprintf(&out, " by %s", strictest.Decided)
	}
	fmt.Fprintln(&out)
	if len(strictest.Limits) > 0 {
		fmt.Fprintln(&out)
		out.WriteString(verdictTable(strictest.Limits))
	}
	for _, v := range strictest.Limits {
		if v.Refusal != nil {
			fmt.Fprintf(&out, "\n%s cannot read the request: %s\n", v.Name, v.Refusal.Detail)
		}
	}
	if strictest.Hidden > 0 {
		out.WriteString("\n" + hiddenText(strictest.Hidden))
	}
	var others []string
	for _, a := range answers {
		if a.Outcome != strictest.Outcome {
			others = append(others, a.Node+" answers "+a.Outcome)
		}
	}
	if len(others) > 0 {
		fmt.Fprintf(&out, "\nThis is the answer of %s; %s.\n", strictest.Node, strings.Join(others, ", "))
	}
	return out.String()
}

const admitted, denied = "admitted", "denied"

// leniency orders answers: denials come first.
func leniency(a *inspect.Answer) int {
	if a.Outcome == denied {
		return 0
	}
	return 1
}

// left returns the remaining tokens of the deciding limit after the request.
func left(a *inspect.Answer) int64 {
	for _, v := range a.Limits {
		if a.Decided != nil && v.Name == *a.Decided && v.Remaining != nil {
			return *v.Remaining
		}
	}
	return 0
}

// verdictTable returns a table with a line for each limit that applies.
func verdictTable(verdicts []inspect.Verdict) string {
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "LIMIT\tSAYS\tLEFT\tFULL IN\tRETRY IN")
	for _, v := range verdicts {
		says := admitted
		left := "unlimited"
		if v.Denied {
			says = denied
		}
		if v.Shadow {
			says += " (Shadow)"
		}
		if v.Remaining != nil {
			left = fmt.Sprint(*v.Remaining)
		}
		retry := v.RetryAfter
		switch {
		case !v.Denied:
			retry = ""
		case retry == "" && v.Credits == nil:
			retry = "never"
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", v.Name, says, left, cmp.Or(rounded(v.ResetAfter), "-"), cmp.Or(rounded(retry), "-"))
		if c := v.Credits; c != nil {
			fmt.Fprintf(table, "%s%s\t%s\t%d of %d\t-\t-\n", v.Name, request.CreditsSuffix, creditsSay(c), c.Left, c.Bought)
		}
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}

func creditsSay(c *inspect.CreditsVerdict) string {
	switch {
	case !c.Needed:
		return "not needed"
	case c.Enough:
		return "would pay"
	}
	return "cannot pay"
}

// rounded shortens a duration for people. It returns other texts unchanged.
func rounded(text string) string {
	d, err := time.ParseDuration(text)
	switch {
	case err != nil:
		return text
	case d >= time.Minute:
		return d.Round(time.Second).String()
	case d >= time.Second:
		return d.Round(100 * time.Millisecond).String()
	}
	return d.Round(time.Millisecond).String()
}
