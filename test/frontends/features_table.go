package frontends

import (
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// featureTitles has the row of each feature in the docs.
var featureTitles = map[capability.Feature]string{
	capability.Request:       "`request.*` and cookies",
	capability.Descriptors:   "`descriptor[...]`",
	capability.Address:       "`source.address`",
	capability.Identity:      "`source.principal` and its parts",
	capability.Route:         "`route.name`, `route.namespace`",
	capability.Rule:          "`route.rule`",
	capability.Claims:        "`jwt[...]`",
	capability.Body:          "`request.json[...]`",
	capability.Response:      "a cost from `response.*` or `usage.*`",
	capability.Slots:         "`inFlight`",
	capability.NamedSlots:    "`inFlight` with `slot`",
	capability.WaitForTokens: "`wait` for tokens",
	capability.WaitForSlot:   "`wait` for a slot",
	capability.RawHeaders:    "`Content-Length`, `Upgrade`, the client's `X-Forwarded-For`",
}

// FeaturesMarkdown returns the table of package capability for the docs, and a table of its setups.
func FeaturesMarkdown() string {
	var lines []string
	add := func(title string, cell func(*capability.FrontEnd) string) {
		line := "| " + title
		for _, e := range capability.FrontEnds() {
			line += " | " + cell(e)
		}
		lines = append(lines, line+" |")
	}
	add("a limit with", func(e *capability.FrontEnd) string { return strings.TrimPrefix(e.Title, "the ") })
	lines = append(lines, strings.Repeat("|---", len(capability.FrontEnds())+1)+"|")
	for f := range capability.Everything.All() {
		add(featureTitles[f], func(e *capability.FrontEnd) string {
			switch {
			case e.Gives.Has(f):
				return yes
			case e.Lacks(f) != 0:
				return "no"
			}
			return "with a setup"
		})
	}
	add("`targetRefs`", func(e *capability.FrontEnd) string { return map[bool]string{true: yes, false: "no"}[e.Attaches] })
	add("name for `explain` and `test`", func(e *capability.FrontEnd) string { return "`" + e.Name + "`" })
	lines = append(lines, "", "| front end | setup | for |", "|---|---|---|")
	for _, e := range capability.FrontEnds() {
		lines = append(lines, setupRows(e)...)
	}
	return strings.Join(lines, "\n") + "\n"
}

// setupRows returns a row for each setup of a front end.
func setupRows(e *capability.FrontEnd) (rows []string) {
	var setups []string
	titles := map[string][]string{} // by setup
	for f := range capability.Everything.All() {
		setup := e.Setup[f]
		if setup == "" {
			continue
		}
		if titles[setup] == nil {
			setups = append(setups, setup)
		}
		titles[setup] = append(titles[setup], featureTitles[f])
	}
	for _, setup := range setups {
		rows = append(rows, "| "+strings.TrimPrefix(e.Title, "the ")+" | "+setup+" | "+strings.Join(titles[setup], ", ")+" |")
	}
	return rows
}
