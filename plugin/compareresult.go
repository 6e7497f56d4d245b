package plugin

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// maxExamples is the number of examples for different decisions, one for each rule.
	maxExamples = 10

	// maxStatusExamples is the number of examples with the same decision.
	maxStatusExamples = 3
)

// comparison is the result of Compare.
type comparison struct {
	Calls    int `json:"calls"`
	Denied   int `json:"deniedByBoth"`
	OnlyOld  int `json:"deniedOnlyByOld"`
	OnlyNew  int `json:"deniedOnlyByNew"`
	Statuses int `json:"otherStatuses"`      // the same decision, but another limit or rest for a descriptor
	Drifted  int `json:"chargedDifferently"` // they differ only by drift

	Rules    map[string]int `json:"differentDecisionsByRule,omitempty"`
	Examples []difference   `json:"examples,omitempty"`

	drift drift
}

type difference struct {
	Call json.RawMessage `json:"call"`
	Old  string          `json:"old"`
	New  string          `json:"new"`
}

// add counts the answers to a call.
func (c *comparison) add(call []byte, descriptors []sentDescriptor, before, after *limiterAnswer) {
	c.Calls++
	if before.OverallCode == overLimit && after.OverallCode == overLimit {
		c.Denied++
	}
	if len(descriptors) != len(before.Statuses) || len(descriptors) != len(after.Statuses) {
		descriptors = nil
	}
	for i, sent := range descriptors {
		after.Statuses[i].alignWith(before.Statuses[i], sent.rule)
	}
	wrong, deniedByDrift := c.drift.follow(descriptors, before, after)
	sameDecision := before.OverallCode == after.OverallCode
	isExample := false
	switch {
	case sameDecision && slices.Equal(before.Statuses, after.Statuses):
	case sameDecision && len(wrong) == 0 && descriptors != nil, deniedByDrift && after.OverallCode != overLimit:
		c.Drifted++
	case sameDecision:
		c.Statuses++
		isExample = c.Statuses <= maxStatusExamples
	default:
		if before.OverallCode == overLimit {
			c.OnlyOld++
		} else {
			c.OnlyNew++
		}
		rule := "(the call as a whole)"
		if at := slices.IndexFunc(wrong, func(i int) bool { return before.Statuses[i].Code != after.Statuses[i].Code }); at >= 0 {
			rule = descriptors[wrong[at]].name
		}
		c.Rules[rule]++
		isExample = c.Rules[rule] == 1 && len(c.Rules) <= maxExamples
	}
	if isExample {
		c.Examples = append(c.Examples, difference{call, before.String(), after.String()})
	}
}

func (c *comparison) write(o *Options) error {
	if o.Output == outputJSON {
		return o.writeJSON(c)
	}
	var out strings.Builder
	for _, d := range c.Examples {
		fmt.Fprintf(&out, "%s\n  old: %s\n  new: %s\n\n", printable(string(d.Call)), printable(d.Old), printable(d.New))
	}
	fmt.Fprintf(&out, "%7d calls\n%7d denied by both\n%7d denied only by the old limiter\n%7d denied only by the new limiter\n%7d with the same decision, but other statuses\n",
		c.Calls, c.Denied, c.OnlyOld, c.OnlyNew, c.Statuses)
	if c.Drifted > 0 {
		fmt.Fprintf(&out, "%7d differ as expected: policies charge no denied call, and each counter once in a call\n", c.Drifted)
	}
	if len(c.Rules) > 0 {
		fmt.Fprintln(&out, "\nDifferent decisions, by rule:")
	}
	mostFirst := func(a, b string) int { return cmp.Or(c.Rules[b]-c.Rules[a], cmp.Compare(a, b)) }
	for _, rule := range slices.SortedFunc(maps.Keys(c.Rules), mostFirst) {
		fmt.Fprintf(&out, "%7d %s\n", c.Rules[rule], printable(rule))
	}
	_, err := fmt.Fprint(o.Out, out.String())
	return err
}
