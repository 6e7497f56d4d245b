package main

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"regexp"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/sim/accuracy/scenario"
	"github.com/sluice-dev/sluice/internal/policy"
)

func TestGoals(t *testing.T) {
	for _, c := range []struct {
		goal        goal
		text        string
		worst, mean float64
		want        bool
	}{
		{atMost(.5), "<= 0.5 %", .5, .1, true},
		{atMost(.5), "<= 0.5 %", .51, .1, false},
		{atMost(.5).mean(), "<= 0.5 % mean", 5, .5, true},
		{atMost(.5).mean(), "<= 0.5 % mean", 5, .6, false},
		{atMost(0).within(.01), "<= 0 %", .01, 0, true},
		{atMost(0).within(.01), "<= 0 %", .02, 0, false},
		{atLeast(.85), ">= 0.85 %", .85, 1, true},
		{atLeast(.85), ">= 0.85 %", .84, 1, false},
		{between(.95, 1.02), "0.95 to 1.02 %", 1.02, 1, true},
		{between(.95, 1.02), "0.95 to 1.02 %", 1.03, 1, false},
		{between(.95, 1.02), "0.95 to 1.02 %", .9, 1, false},
		{atMost(1), "<= 1 %", math.Inf(1), math.Inf(1), false},
	} {
		if got := c.goal.met(c.worst, c.mean); got != c.want {
			t.Errorf("%s: met(%v, %v) = %v", c.text, c.worst, c.mean, got)
		}
		if got := c.goal.text("%"); got != c.text {
			t.Errorf("text %q, want %q", got, c.text)
		}
	}
	if got := (goal{}).text("%"); got != "-" {
		t.Errorf("the text without a goal is %q, want -", got)
	}
}

func TestFigures(t *testing.T) {
	for x, want := range map[float64]string{
		0: "0 %", .004: "0 %", .005: "0.01 %", .5: "0.50 %", .9959: "0.9959 %", 1: "1.0000 %", 1.5: "1.50 %", 12.34: "12.3 %",
		123.4: "123 %", -2.5: "-2.50 %", math.Inf(1): "never",
	} {
		if got := figure(x, "%"); got != want {
			t.Errorf("figure(%v) = %q, want %q", x, got, want)
		}
	}
	if got := figure(math.NaN(), "s"); got != "-" {
		t.Errorf("the text without a result is %q, want -", got)
	}
}

func TestSummarize(t *testing.T) {
	cases := []scenario.Scenario{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	values := map[string][]float64{"a": {1, 2, 3}, "b": {0, 0, 4}}
	for _, c := range []struct {
		goal        goal
		worst, mean float64
	}{{atMost(0), 4, 2}, {atLeast(9), 0, 4. / 3}, {goal{}, 4, 2}, {between(1, 2), 4, 4. / 3}} {
		m := &measure{goal: c.goal, cases: cases}
		o := m.summarize(values)
		if o.worst != c.worst || !o.skipped {
			t.Errorf("%s: worst %v, skipped %v; want %v, true", c.goal.text(""), o.worst, o.skipped, c.worst)
		}
		if c.goal.set && !math.IsInf(c.goal.most, 1) && !math.IsInf(c.goal.least, -1) {
			continue // both means meet the goal, so either may be the result
		}
		if math.Abs(o.mean-c.mean) > 1e-9 {
			t.Errorf("%s: mean %v, want %v", c.goal.text(""), o.mean, c.mean)
		}
	}
}

func TestAMissFailsUnlessItIsWithinACeiling(t *testing.T) {
	for _, c := range []struct {
		goal, ceiling goal
		values        []float64
		want          string
	}{
		{atMost(2), goal{}, []float64{1, 2}, ""},
		{atMost(2), goal{}, []float64{1, 3}, "3.00, the goal is <= 2"},
		{atMost(2).mean(), goal{}, []float64{1, 5}, "3.00, the goal is <= 2 mean"},
		{atMost(2), atMost(4), []float64{1, 4}, ""},
		{atMost(2), atMost(4), []float64{1, 5}, "5.00, the ceiling is <= 4"},
		{atLeast(4), atLeast(3), []float64{2, 5}, "2.00, the ceiling is >= 3"},
		{atMost(2), atMost(4), nil, "a case has no result"},
		{atMost(2), goal{}, []float64{1, math.NaN()}, "a case has no result"},
	} {
		m := &measure{goal: c.goal, ceiling: c.ceiling, cases: []scenario.Scenario{{Name: "a"}}}
		if _, got := m.judge(m.summarize(map[string][]float64{"a": c.values})); got != c.want {
			t.Errorf("%v with goal %s and ceiling %s: got %q, want %q", c.values, c.goal.text(""), c.ceiling.text(""), got, c.want)
		}
	}
}

// all returns the rows that the command prints without flags.
func all() []row { return append(goals(), extras()...) }

func TestRowNamesAreUnique(t *testing.T) {
	ids := map[string]bool{}
	what := map[string]bool{}
	for _, w := range all() {
		if ids[w.id] {
			t.Errorf("two rows have the name %s", w.id)
		}
		ids[w.id] = true
		for _, m := range w.measures {
			name := w.id + "/" + m.what
			if what[name] || len(m.cases) == 0 {
				t.Errorf("measure %s exists twice, or has no cases", name)
			}
			what[name] = true
		}
	}
}

// The runner runs only one of the cases with the same name, so they must be equal.
func TestCasesWithSameNameAreEqual(t *testing.T) {
	functions := regexp.MustCompile(`0x[0-9a-f]+`)
	seen := map[string]string{}
	for _, w := range all() {
		for _, m := range w.measures {
			for _, s := range m.cases {
				text := functions.ReplaceAllString(fmt.Sprintf("%+v", s), "func")
				if seen[s.Name] == "" {
					seen[s.Name] = text
				} else if d := gocmp.Diff(seen[s.Name], text); d != "" {
					t.Errorf("%s: two different scenarios have this name: %s", s.Name, d)
				}
			}
		}
	}
}

func TestChooseRows(t *testing.T) {
	names := func(rows []row) string {
		var ids []string
		for _, w := range rows {
			ids = append(ids, w.id)
		}
		return strings.Join(ids, " ")
	}
	for patterns, want := range map[string]string{"step*": "step10 step100 step30", "cost,over": "over cost"} {
		rows, err := choose(all(), &options{rows: strings.Split(patterns, ",")})
		if got := names(rows); err != nil || got != want {
			t.Errorf("%s: %q, %v; want %q", patterns, got, err, want)
		}
	}
	for pattern, want := range map[string]string{
		"nothing": `--rows "nothing": no row has that name; --list shows them`,
		"[":       `--rows "[": syntax error in pattern`,
	} {
		if _, err := choose(all(), &options{rows: []string{pattern}}); fmt.Sprint(err) != want {
			t.Errorf("%s: got %v, want %s", pattern, err, want)
		}
	}
	short, err := choose(all(), &options{short: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range short {
		for _, m := range w.measures {
			for _, s := range m.cases {
				if s.Nodes > 50 || s.Duration > 300*second {
					t.Errorf("%s has too many nodes or takes too long for --short", s.Name)
				}
			}
		}
	}
}

func TestInvalidFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--seeds 0": "--seeds 0: use at least 1",
		"--jobs 0":  "--jobs 0: use at least 1",
		"step10":    `"step10" is not a flag: use --rows to choose rows`,
	} {
		if err := run(strings.Fields(args), io.Discard, io.Discard); fmt.Sprint(err) != want {
			t.Errorf("%s: got %v, want %s", args, err, want)
		}
	}
	var help bytes.Buffer
	_ = run([]string{"--help"}, &help, io.Discard)
	for _, want := range []string{"Example:", "--rows", "--markdown", "--short"} {
		if !strings.Contains(help.String(), want) {
			t.Errorf("help does not mention %s", want)
		}
	}
}

// For exact sharing, the command fails only if the goals of the row "above" are not met. The row
// contains all cases without failures of an owner.
func TestRowsForExactSharing(t *testing.T) {
	healthy := pool(3, constant(2), uniform)
	crash := with(healthy, "crash", func(*scenario.Scenario) {})
	clocks := with(healthy, "clocks", func(s *scenario.Scenario) {
		s.Skew = 1
		s.Limit.Algorithm = policy.FixedWindow
	})
	onOff := pool(3, scenario.OnOff(2, second, .5), uniform)
	rows := forExact([]row{
		{"steady", "a row", []measure{{what: "gossip's", cases: []scenario.Scenario{healthy}}}},
		{"crash", "another", []measure{{what: "worst", cases: []scenario.Scenario{crash, healthy}}}},
		{"over", "a third", []measure{{what: "too much", cases: []scenario.Scenario{healthy, clocks, onOff}}}},
	})
	for _, w := range rows[:3] {
		if !w.measures[0].comparison {
			t.Errorf("%s: the command fails if the goal is not met", w.id)
		}
	}
	var got []string
	for _, m := range rows[3].measures {
		for _, s := range m.cases {
			got = append(got, fmt.Sprint(m.goal.set && !m.comparison, " ", s.Name))
		}
	}
	want := []string{
		"true " + healthy.Name, "true " + onOff.Name, "false " + clocks.Name, // measures of tokens above the limit
		"true " + healthy.Name, "true " + clocks.Name, "true " + onOff.Name, // measures of admitted tokens
	}
	if d := gocmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if err := run([]string{"--rows", "above"}, io.Discard, io.Discard); err == nil {
		t.Error("the row exists for approximate sharing too")
	}
}

// table runs rows. It returns the printed table and the broken goals.
func table(t *testing.T, p *printer, rows ...row) (string, []string) {
	t.Helper()
	var out bytes.Buffer
	p.out = &out
	r := newRunner(rows, &options{ours: algorithm{"engine", scenario.Engine}, first: 1, seeds: 2, jobs: 2, naive: true}, io.Discard)
	p.head()
	var broken []string
	for i := range rows {
		r.run(&rows[i])
		broken = append(broken, p.row(r, &rows[i])...)
	}
	return out.String(), broken
}

func TestPrintedTable(t *testing.T) {
	small := pool(3, constant(2), uniform)
	small.Duration = 2 * second
	bad := with(small, "that breaks", func(s *scenario.Scenario) { s.Limit.Requests = 0 })
	fixed := func(*scenario.Result) float64 { return 3.5 }
	rows := []row{
		{"one", "a row", []measure{
			{what: "thousands of requests", of: fixed, goal: atMost(9), cases: []scenario.Scenario{small}},
			{what: "thousands again", of: fixed, goal: atMost(1), ceiling: atMost(4), cases: []scenario.Scenario{small}},
			{what: "no goal", unit: "k", of: fixed, cases: []scenario.Scenario{small}},
		}},
		{"two", "another", []measure{{what: "held", of: fixed, goal: atMost(1), cases: []scenario.Scenario{small}}}},
		{"three", "a third", []measure{{what: "bad", of: fixed, goal: atMost(1), cases: []scenario.Scenario{bad}}}},
	}
	text, broken := table(t, &printer{markdown: true, cases: true}, rows...)
	want := `
|  | scenario | goal | worst | mean | naive | ok |
| --- | --- | --- | --- | --- | --- | --- |
| one | a row: thousands of requests | <= 9 | 3.50 | 3.50 | 3.50 / 3.50 | ok |
|  |     N=3 2x uniform |  | 3.50 | 3.50 | 3.50 / 3.50 |  |
| one | a row: thousands again | <= 1 | 3.50 | 3.50 | 3.50 / 3.50 | known miss, <= 4 |
|  |     N=3 2x uniform |  | 3.50 | 3.50 | 3.50 / 3.50 |  |
| one | a row: no goal | - | 3.50 k | 3.50 k | 3.50 / 3.50 | - |
|  |     N=3 2x uniform |  | 3.50 k | 3.50 k | 3.50 / 3.50 |  |
| two | another: held | <= 1 | 3.50 | 3.50 | 3.50 / 3.50 | NO |
|  |     N=3 2x uniform |  | 3.50 | 3.50 | 3.50 / 3.50 |  |
| three | a third: bad | <= 1 | - | - | - / - | ERROR |
|  |     N=3 2x uniform that breaks |  | - | - | - / - |  |
`
	if d := gocmp.Diff(strings.TrimPrefix(want, "\n"), text); d != "" {
		t.Error(d)
	}
	if len(broken) < 2 || !strings.HasPrefix(broken[0], "another, held: ") || !strings.Contains(broken[1], "limit of 0 per 1s") {
		t.Errorf("broken: %q", broken)
	}
}

func TestFlagFirst(t *testing.T) {
	output := func(first string) string {
		var out bytes.Buffer
		args := []string{"--rows", "flash", "--seeds", "1", "--first", first, "--naive=false", "--cases"}
		if err := run(args, &out, io.Discard); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	seed1 := output("1")
	if output("1") != seed1 || output("7") == seed1 {
		t.Error("the output does not depend on --first, or on more than that")
	}
}

func TestRun(t *testing.T) {
	var out, progress bytes.Buffer
	if err := run([]string{"--rows", "flash", "--seeds", "1", "--naive=false"}, &out, &progress); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(out.String(), "bursts admitted") || !strings.Contains(progress.String(), "1 seeds in") {
		t.Errorf("printed %s and %s", out.String(), progress.String())
	}
}

func TestFlagTrace(t *testing.T) {
	print := func(seed string) string {
		var out bytes.Buffer
		if err := run([]string{"--short", "--seeds", "1", "--first", seed, "--rows", "flash", "--trace"}, &out, io.Discard); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	first := print("1")
	if !regexp.MustCompile(`^([0-9a-f]{16}  .*, seed 1\n)+$`).MatchString(first) {
		t.Errorf("want a hash and a name in each line:\n%s", first)
	}
	if first != print("1") {
		t.Error("the same seed gave different traces")
	}
	if strings.ReplaceAll(first, "seed 1\n", "seed 2\n") == print("2") {
		t.Error("different seeds gave the same trace")
	}
}
