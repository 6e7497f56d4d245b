package match_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

const login = "request.path.matches('(?i)^/login([/.;]|$)')"

// requestFor returns a request as a front end describes it.
func requestFor(target string) *request.Request {
	h := new(request.HTTP)
	h.Query, _ = (&canonical.Received{Method: "POST", Target: target}).Describe(h)
	return &request.Request{Cost: 1, HTTP: h}
}

func TestALimitAppliesToEachReadingOfThePath(t *testing.T) {
	const segment, user = "request.path.split('/')[2]", "request.query['user']"
	type answers = map[string]string
	logins := answers{
		"/login": "1", "/login%0A": "1", "/;/login": "1", "/x/..;/login": "1", "/login;%2F..%2Fx": "1", "/login;/../x": "1", "/%5Clogin": "1",
		"/x%2Fy/../login": "1", "//u@x/login#": "1", "/log%ffin": "1", "/%u006cogin": "1", "//x/login": "1", "/cart//login": "", "/x%2Flogin": "",
		`/x\..\login`: "1", "/;x/%5Clogin%0A": "1", "/cart;login": "", "/users/CORP%5Clogin": "", "/login%0Ax": "", "/%3B/login": "",
	}
	isAdmin := []string{"request.path.startsWith('/admin')"}
	for _, c := range []struct {
		limit policy.Limit
		want  answers
	}{
		{policy.Limit{When: []string{login}}, logins},
		{policy.Limit{When: []string{"request.path == '/login'"}}, logins}, // in the index
		{policy.Limit{When: []string{"request.path.startsWith('/login')"}}, answers{"/;/login": "1", "/login;x": "1", "/;/cart": ""}},
		{policy.Limit{When: []string{"request.path.split('/').exists(s, s == 'login')"}}, answers{"/login%0A": "1", "/cart%0A": ""}}, // in the interpreter
		{policy.Limit{When: []string{"request.path.matches('^/files/.*/raw$')"}}, answers{"/files/a%0Ab/raw": "1", "/files/a%0Ab/raw%0A": "1"}},
		{policy.Limit{When: []string{"!request.path.endsWith('.css')"}}, answers{"/export;.css": "1", "/a.css": "", "/a%20b.css": ""}},
		{policy.Limit{When: []string{"request.rawPath == '/login'"}}, answers{"/login": "1", "/;/login": ""}},

		// All conditions must hold for the same reading.
		{policy.Limit{When: []string{"request.path.startsWith('/a/')", "request.path.endsWith('.x')"}}, answers{"/a;/b;.x": "", "/a;/b.x": "1"}},

		// The first reading that meets the conditions gives the key.
		{policy.Limit{Key: []string{"request.path"}}, answers{"/cart;jsessionid=1": "/cart;jsessionid=1:1"}},
		{policy.Limit{When: []string{"request.path.startsWith('/users/')"}, Key: []string{segment}}, answers{
			"/users/CORP%5Calice": `CORP\alice:1`, "/;/users/alice": "alice:1", "/users;x/alice%0A": "alice\n:1",
		}},
		{policy.Limit{When: []string{login}, Key: []string{user}}, answers{"/login;x?user=a&user=b": "a:1, b:1", "/;/login?user=a&user=b": "a:1, b:1"}},

		// The highest cost and the strictest override count.
		{policy.Limit{Cost: "request.path == '/export' ? 10 : 1"}, answers{"/export;x": "10", "/export%0A": "10", "/cart;x": "1"}},
		{policy.Limit{Cost: "request.path.endsWith('.css') ? 0 : 1"}, answers{"/export;.css": "1", "/a.css": "0"}},
		{policy.Limit{Overrides: []policy.Override{{When: isAdmin, Deny: true}}}, answers{"/;/admin": "denied", "/admin;/../x": "denied", "/a;admin": "1"}},
		{policy.Limit{Overrides: []policy.Override{{When: isAdmin, Unlimited: true}}}, answers{"/admin;x": "unlimited", "/x;/../admin": "1", "/;/admin": "1"}},
		{policy.Limit{Key: []string{"request.path"}, Overrides: []policy.Override{{Key: []string{"/up*"}, Unlimited: true}}}, answers{"/up;x": "/up;x:unlimited", "/x;/../up": "/up:1"}},
		{policy.Limit{Key: []string{user, "request.path"}, Overrides: []policy.Override{{Key: []string{"a", "*"}, Unlimited: true}}}, answers{"/x;?user=a": "a:/x;:unlimited"}},
		{policy.Limit{When: []string{login}, Key: []string{user}, Overrides: []policy.Override{{Key: []string{"a"}, Unlimited: true}}}, answers{
			"/login;x?user=a&user=b": "a:unlimited, b:1",
		}},

		// Only the usual reading can cause a refusal.
		{policy.Limit{When: []string{login}, Key: []string{user}}, answers{"/login;x?" + listOf("user", 9): "too_many_values"}},
		{policy.Limit{When: []string{login}, Cost: "int(request.query['n'])", DeniesInvalidCost: true}, answers{"/login;x?n=x": "invalid_cost", "/;/login?n=x": "denied"}},
		{policy.Limit{Cost: "request.path == '/export' ? int(request.query['n']) : 1"}, answers{"/export;x?n=x": "1 with a warning", "/export;x?n=5": "5"}},
	} {
		domain := compile(t, c.limit).Domain("web")
		for target, want := range c.want {
			matched := chargesText(match.Applied(domain, requestFor(target)))
			explained := chargesText(match.Explain(domain, requestFor(target)))
			if matched != want || explained != want {
				t.Errorf("%v %v %s with %.40s: matched %q, explained %q, want %q", c.limit.When, c.limit.Key, c.limit.Cost, target, matched, explained, want)
			}
		}
	}
}

func TestAStricterReadingKeepsTheCounterAndTheSlot(t *testing.T) {
	l := policy.Limit{
		Key:       []string{"request.path"},
		InFlight:  &policy.InFlight{Requests: 10, Timeout: "1m", Slot: "request.path"},
		Overrides: []policy.Override{{Key: []string{"/export"}, InFlight: &policy.InFlightOverride{Requests: 1}}},
	}
	domain := compile(t, l).Domain("web")
	var named []string
	m := match.Matcher{NoteName: func(_ uint64, _ limit.Key, parts []string) { named = append(named, parts...) }}
	domain.Limits[0].PlainKey = true
	req := requestFor("/export;x")
	got, _ := m.Match(domain, match.Seed{}, req, nil)
	if !slices.Equal(named, []string{"/export;x"}) {
		t.Errorf("the clients have the names %q", named)
	}
	req.HTTP.AmbiguousPath = false
	usual, _ := m.Match(domain, match.Seed{}, req, nil)
	if len(got) != 1 || got[0].Key != usual[0].Key || got[0].Slot != usual[0].Slot || got[0].Quota.Requests != 1 {
		t.Errorf("got %+v, want the key and the slot of %+v, and the override", got, usual)
	}
	if f := match.Explain(domain, requestFor("/export;x"))[0]; f.Override != 0 || f.Key[0].Value != "/export;x" {
		t.Errorf("the explanation has the override %d and the key %v", f.Override, f.Key)
	}
}

func TestAnExplanationNamesTheReadingOfThePath(t *testing.T) {
	domain := compile(t, policy.Limit{When: []string{login}}).Domain("web")
	for target, want := range map[string]string{"/login": "", "/login;x": "", "/;/login": "/login", "/;/cart": ""} {
		if f := match.Explain(domain, requestFor(target))[0]; f.Path != want || f.When[0].Value != (f.Charge != nil) {
			t.Errorf("%s: the path is %q with %v, want %q", target, f.Path, f.When, want)
		}
	}
}

func TestAResponseCostHasTheReadingsOfThePath(t *testing.T) {
	l := compile(t, policy.Limit{Cost: "request.path == '/login' && response.status == 401 ? 5 : 0"}).Domain("web").Limits[0]
	for target, want := range map[string]int64{"/login": 5, "/;/login": 5, "/login%0A": 5, "/cart;x": 0} {
		in := expression.Input{HTTP: requestFor(target).HTTP, Response: &request.Response{Status: 401}}
		if got, err := match.ResponseCost(l, &in); got != want || err != nil {
			t.Errorf("%s costs %d (%v), want %d", target, got, err, want)
		}
	}
}

// longPath has 8 KiB, and all readings of semicolons, backslashes and newlines.
func longPath() string { return "/a" + strings.Repeat(`%0Ab\c;d/`, 909) + "%0A" }

// worstPath has 8 KiB, and every part about which servers disagree.
func worstPath() string {
	return "//u@x/" + strings.Repeat(`a%0Ab\c;d/e%2Ff//../%ff%u0041%5C../g/`, 220) + "%0A"
}

func TestALongPathStaysWithinTheBudget(t *testing.T) {
	var limits []policy.Limit
	for _, when := range []string{login, "request.path.matches('(?i)^/export/?([.;].*)?$')", "request.path.matches('[.]php$')", "request.path.startsWith('/api/')"} {
		limits = append(limits, policy.Limit{When: []string{when}})
	}
	var m match.Matcher
	if charges, failed := m.Match(compile(t, limits...).Domain("web"), match.Seed{}, requestFor(longPath()), nil); len(charges) > 0 || failed > 0 {
		t.Errorf("%d limits apply, and %d expressions fail", len(charges), failed)
	}
}

// The readings of a long path use up their budget. The limits then apply, and the query keeps its own budget.
func TestExpensiveReadingsOfThePathCauseNoRefusal(t *testing.T) {
	var limits []policy.Limit
	for i := range 15 {
		limits = append(limits, policy.Limit{When: []string{fmt.Sprintf("request.path.matches('[a-d]+.*[0-9]%d$')", i)}})
	}
	limits = append(limits, policy.Limit{Cost: "int(request.query['n'])"})
	var m match.Matcher
	charges, failed := m.Match(compile(t, limits...).Domain("web"), match.Seed{}, requestFor(longPath()+"?"+listOf("n", 500)), nil)
	refuses := slices.ContainsFunc(charges, func(c match.Charge) bool { return c.Doubt.Refuses() })
	if failed == 0 || len(charges) < 2 || refuses || charges[len(charges)-1].Cost != 500 {
		t.Errorf("%d expressions fail, and the charges are %+v", failed, charges)
	}
}

func BenchmarkPath(b *testing.B) {
	for name, target := range map[string]string{"ordinary": "/products/42/reviews", "session": "/products/42;jsessionid=1", "long": longPath(), "worst": worstPath()} {
		b.Run(name, func(b *testing.B) {
			domain := compile(b, policy.Limit{When: []string{login}}).Domain("web")
			req := requestFor(target)
			var m match.Matcher
			var out []match.Charge
			for b.Loop() {
				out, _ = m.Match(domain, match.Seed{}, req, out[:0])
			}
		})
	}
}
