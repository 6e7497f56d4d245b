package match_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// withQuery returns a request that has a query, and the same one in a descriptor.
func withQuery(query string) *request.Request {
	path := request.Descriptor{Entries: []request.Entry{{Key: "path", Value: "/?" + query}}}
	return &request.Request{Cost: 1, HTTP: &request.HTTP{Path: "/", Query: canonical.Query(query)}, Descriptors: []request.Descriptor{path}}
}

func listOf(name string, n int) string {
	var list strings.Builder
	for i := range n {
		fmt.Fprintf(&list, "%s=%d&", name, i+1)
	}
	return list.String()
}

// chargesText returns each key with its cost, or the reason of a refusal.
func chargesText(findings []match.Finding) string {
	var all []string
	for _, f := range findings {
		text := ""
		for _, part := range f.Key {
			text += part.Value + ":"
		}
		switch c := f.Charge; {
		case c == nil:
			continue
		case c.Doubt.Refuses():
			text = c.Doubt.Refusal.Reason.String()
		case c.Deny:
			text += "denied"
		case c.Unlimited:
			text += "unlimited"
		case c.Doubt != nil && c.Doubt.InvalidCost != "":
			text += fmt.Sprint(c.Cost, " with a warning")
		default:
			text += fmt.Sprint(c.Cost)
		}
		all = append(all, text)
	}
	return strings.Join(all, ", ")
}

func TestARequestPaysForItsMostExpensiveReading(t *testing.T) {
	const user, n = "request.query['user']", "int(request.query['n'])"
	type answers = map[string]string
	numbers := answers{
		"n=1&n=50": "50", "n=50&n=1": "50", "n=50.0": "50", "n=+50": "50", "n=%2B50": "50", "n[]=50": "50", "": "1", "n=0": "1", "n=0.0": "1",
		"n=-1": "1 with a warning", "n=x": "1 with a warning", "n=50;": "50 with a warning", listOf("n", 1000): "1000",
	}
	for _, c := range []struct {
		limit policy.Limit
		want  answers
	}{
		{policy.Limit{Cost: n}, numbers},
		{policy.Limit{Cost: n + " % 9999"}, numbers}, // in the interpreter
		{policy.Limit{Cost: "int(double(request.query['n']))"}, numbers},
		{policy.Limit{Cost: "int(uint(request.query['n']))"}, numbers},
		{policy.Limit{Cost: "int(request.query.anyCase('N'))"}, numbers},
		{policy.Limit{Cost: "int(descriptor.query('path', 'n'))"}, numbers},
		{policy.Limit{Cost: "int(descriptor.query('path', 'n')) % 9999"}, numbers},
		{policy.Limit{Cost: n, DeniesInvalidCost: true}, answers{"n=5&n=x": "invalid_cost", "n=-1": "invalid_cost", "n=0": "1", "n=5.0": "5", "": "1"}},
		{policy.Limit{When: []string{"'q' in request.query"}}, answers{"q=a;": "1", "q=a%": "1", "q=&q=a": "1", "q=": "", "x=q": ""}},
		{policy.Limit{When: []string{"!('q' in request.query)"}}, answers{"q[]=a": "1", "q=a&q=b": ""}},
		{policy.Limit{When: []string{"request.query['f'] in ['pdf', 'png']"}}, answers{"f=csv&f=pdf": "1", "f=pdf&f=png": "1", "f=a&f=b": ""}},
		{policy.Limit{When: []string{"request.query[request.query['by']] == 'x'"}}, answers{"by=a&by=b&b=1&b=x": "1"}},
		{policy.Limit{Key: []string{user + ".lowerAscii()"}, Cost: n}, answers{
			"user=Al&user=al": "al:1", "user=b&user=a&n=2&n=3": "a:3, b:3", "user=a;": ":1, a:1, a;:1",
			listOf("user", 8): "1:1, 2:1, 3:1, 4:1, 5:1, 6:1, 7:1, 8:1", listOf("user", 9): "too_many_values",
		}},
		{policy.Limit{When: []string{user + " != ''"}, Key: []string{user}}, answers{"user[]=a": "a:1", "user=&user=a&user=b": "a:1, b:1"}},
		{policy.Limit{Key: []string{user}, Overrides: []policy.Override{{Key: []string{"bad"}, Deny: true}, {Key: []string{"vip"}, Unlimited: true}}}, answers{
			"user=vip&user=x": "vip:unlimited, x:1", "user=a&user=bad": "a:1, bad:denied",
		}},
		{policy.Limit{Overrides: []policy.Override{{When: []string{"request.query['dry'] == '1'"}, Unlimited: true}}}, answers{
			"dry=1": "unlimited", "dry=1&dry=0": "1", "dry=1&dry=2": "1",
		}},
		{policy.Limit{Cost: "('a' in request.query ? 5 : 1) + (request.query['b'] == '' ? 0 : 2)"}, answers{listOf("a", 2000) + listOf("b", 2000): "7"}},
		{policy.Limit{Cost: n + " + int(request.query['m'])"}, answers{
			listOf("n", 50) + listOf("m", 50): "100", listOf("n", 500) + listOf("m", 500): "too_many_values",
		}},
	} {
		domain := compile(t, c.limit).Domain("web")
		for query, want := range c.want {
			matched := chargesText(match.Applied(domain, withQuery(query)))
			explained := chargesText(match.Explain(domain, withQuery(query)))
			if matched != want || explained != want {
				t.Errorf("%v %v %s with ?%.40s: matched %q, explained %q, want %q", c.limit.When, c.limit.Key, c.limit.Cost, query, matched, explained, want)
			}
		}
	}
}

func TestTheReadingsOfAShadowLimitLeaveOthersTheirBudget(t *testing.T) {
	shadow := policy.Limit{Cost: "int(request.query['n']) + int(request.query['m'])", Mode: policy.Shadow}
	domain := compile(t, shadow, policy.Limit{Cost: "int(request.query['n']) % 9999"}).Domain("web")
	if got := chargesText(match.Applied(domain, withQuery(listOf("n", 500)+listOf("m", 500)))); got != "too_many_values, 500" {
		t.Errorf("the charges are %s", got)
	}
}

func TestACallerStillStatesACostOfZero(t *testing.T) {
	req := withQuery("n=0&n=x")
	req.Descriptors[0].Entries = []request.Entry{{Key: "n", Value: "0"}}
	if got := chargesText(match.Applied(compile(t, policy.Limit{Cost: "int(descriptor['n'])"}).Domain("web"), req)); got != "0" {
		t.Errorf("the 0 in a descriptor costs %s", got)
	}
	req.Cost = 0
	if got := chargesText(match.Applied(compile(t, policy.Limit{Cost: "int(request.query['n'])", DeniesInvalidCost: true}).Domain("web"), req)); got != "0" {
		t.Errorf("a check that only asks costs %s", got)
	}
}

func TestAResponseCostHasTheSameReadings(t *testing.T) {
	l := compile(t, policy.Limit{When: []string{"request.query['n'] != '99'"}, Cost: "response.status == 200 ? int(request.query['n']) : 0"}).Domain("web").Limits[0]
	for query, want := range map[string]int64{"n=1&n=50": 50, "n=&n=50": 50, "n=99&n=2": 2, "n=0": 1, "n=-5": 1} {
		in := expression.Input{HTTP: withQuery(query).HTTP, Response: &request.Response{Status: 200}}
		if got, err := match.ResponseCost(l, &in); got != want || err != nil {
			t.Errorf("?%s costs %d (%v), want %d", query, got, err, want)
		}
	}
}

var searches = policy.Limit{Key: []string{"request.query['user']"}, Cost: "'expand' in request.query ? 5 : int(request.query['n'])"}

func TestAnOrdinaryQueryNeedsNoMemory(t *testing.T) {
	domain := compile(t, searches, policy.Limit{Key: []string{"descriptor.query('path', 'user')"}}).Domain("web")
	for _, query := range []string{"utm_source=a%20b&user=al&name%5B%5D=x&n=5", "user=al&expand=a&expand=b", "user=al&n=1&n=2"} {
		var m match.Matcher
		var out []match.Charge
		req := withQuery(query)
		if n := testing.AllocsPerRun(10, func() { out, _ = m.Match(domain, match.Seed{}, req, out[:0]) }); n != 0 {
			t.Errorf("?%s allocates %v times", query, n)
		}
	}
}

func BenchmarkQuery(b *testing.B) {
	for name, l := range map[string]policy.Limit{"unread": {Key: []string{"request.path"}}, "read": searches} {
		b.Run(name, func(b *testing.B) {
			domain := compile(b, l).Domain("web")
			req := withQuery("q=red+shoes&page=2&user=alice&sort=price&n=20&utm_source=mail")
			var m match.Matcher
			var out []match.Charge
			for b.Loop() {
				out, _ = m.Match(domain, match.Seed{}, req, out[:0])
			}
		})
	}
}
