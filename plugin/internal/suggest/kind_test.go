package suggest_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

// site returns an hour of 200 clients with one agent. Each loads a page, and 11 times another path, within a minute.
func site(agent, path string) string {
	var log strings.Builder
	for client := range 200 {
		log.WriteString(visit(client, agent, 0, 0, 1, "/") + visit(client, agent, time.Second, 55*time.Second, 11, path))
	}
	return log.String() + visit(0, agent, time.Hour, 0, 1, "/")
}

func withHeadroom() suggest.Options {
	o := byAddress()
	o.Headroom = suggest.DefaultHeadroom
	return o
}

func TestWhichClientsRaiseTheLimits(t *testing.T) {
	website := site(chrome, "/app.js")
	cdn := site(chrome, "/cart")
	api := site("okhttp/4.12", "/v1/items")
	bare := site("-", "/app.js")
	busy := func(agent string, requests int, path string) string {
		return visit(999, agent, 0, time.Hour, requests, path)
	}
	for name, c := range map[string]struct {
		log     string
		kind    suggest.Kind // of the busiest client
		perHour int64
		says    string
	}{
		"a busy browser":             {website + busy(chrome, 50, "/a.PNG"), suggest.Browser, 100, "highest peak of a browser"},
		"a shared address":           {website + busy(chrome, 30, "/a.png") + busy("curl/8", 20, "/"), suggest.Browser, 100, ""},
		"a scraper in disguise":      {website + busy(chrome, 50, "/"), suggest.Suspect, 25, "A suspect"},
		"a scraper that renders":     {website + busy(chrome, 61, "/a.png"), suggest.Suspect, 25, "A suspect"},
		"a headless browser":         {website + busy("Mozilla/5.0 HeadlessChrome/140", 50, "/a.png"), suggest.Script, 25, ""},
		"a crawler of images":        {website + busy(googlebot, 50, "/a.png"), suggest.Crawler, 25, ""},
		"a reader of robots.txt":     {website + busy(chrome, 49, "/") + busy(chrome, 1, "/robots.txt"), suggest.Crawler, 25, ""},
		"no agent among agents":      {website + busy("-", 50, "/a.png"), suggest.Script, 25, ""},
		"static files on a CDN":      {cdn + busy(chrome, 50, "/"), suggest.Browser, 100, "a slow scraper"},
		"a fast scraper beside them": {cdn + busy(chrome, 500, "/"), suggest.Suspect, 25, ""},
		"an API":                     {api + busy("okhttp/4.12", 50, "/"), suggest.Script, 25, "No client is a browser"},
		"only crawlers":              {site(googlebot, "/"), suggest.Crawler, 25, "No client is a browser"},
		"an API with few browsers":   {api + visit(999, chrome, 0, 0, 1, "/"), suggest.Script, 25, "Browsers need less per hour"},
		"no agents, a browser":       {bare + busy("-", 50, "/a.png"), suggest.Browser, 100, "no User-Agents"},
		"no agents, only pages":      {bare + busy("-", 50, "/"), suggest.Unknown, 25, "no User-Agents"},
	} {
		got := run(t, c.log, withHeadroom())
		kind := got.Busiest[0].Kind
		limit := got.Periods[2].Limit
		if kind != c.kind || limit != c.perHour || !strings.Contains(fmt.Sprint(got.Assumptions), c.says) {
			t.Errorf("%s: %s, %d per hour, %q; want %s, %d, %q", name, kind, limit, got.Assumptions, c.kind, c.perHour, c.says)
		}
	}
}

func TestWhenAVisitorIsAssumed(t *testing.T) {
	clients := func(first, n int, agent string) (log string) {
		for i := range n {
			log += visit(first+i, agent, 0, 2*time.Hour, 10, "/") // 5 per hour
		}
		return log
	}
	few := clients(0, 99, chrome)
	scanners := ""
	for i := range 300 {
		scanners += visit(100+i, chrome, 0, time.Hour, 2, "/wp-login.php")
	}
	for name, c := range map[string]struct {
		log      string
		headroom float64
		when     []string
		perHour  int64
		says     bool
	}{
		"few browsers":    {few, 2, nil, 500, true},
		"among scanners":  {few + scanners, 2, nil, 500, true},
		"among crawlers":  {few + clients(100, 100, googlebot), 2, nil, 500, true},
		"less headroom":   {few, 1, nil, 250, true},
		"no headroom":     {few, 0, nil, 5, true}, // the other candidates assume the visitor
		"busier in all":   {visit(0, chrome, 0, time.Second, 300, "/a.png") + clients(1, 1, chrome), 2, nil, 600, false},
		"enough browsers": {clients(0, 100, chrome), 2, nil, 10, false},
		"no browsers":     {clients(0, 5, "okhttp/4.12"), 2, nil, 10, false},
		"an API":          {few + clients(100, 100, "okhttp/4.12"), 2, nil, 10, false},
		"a condition":     {few, 2, []string{`request.path == "/"`}, 10, false},
	} {
		o := byAddress()
		o.Headroom = c.headroom
		o.When = c.when
		got := run(t, c.log, o)
		if limit := got.Periods[2].Limit; limit != c.perHour || strings.Contains(fmt.Sprint(got.Assumptions), "assumed visitor") != c.says {
			t.Errorf("%s: %d per hour, %q; want %d, and an assumed visitor: %v", name, limit, got.Assumptions, c.perHour, c.says)
		}
	}
}

func TestUntouchedAlsoSparesScrapersButWithoutHeadroom(t *testing.T) {
	o := withHeadroom()
	o.Untouched = 100
	got := run(t, site(chrome, "/app.js")+visit(999, chrome, 0, time.Hour, 500, "/")+visit(998, googlebot, 0, time.Hour, 400, "/"), o)
	if got.Periods[2].Limit != 500 || got.DeniedClients != 0 || !strings.Contains(fmt.Sprint(got.Assumptions), "--untouched 100% spares busier") {
		t.Errorf("%d per hour deny %d clients; %q", got.Periods[2].Limit, got.DeniedClients, got.Assumptions)
	}
}

func TestCandidatesAndTheirDenials(t *testing.T) {
	log := site(chrome, "/app.js") + visit(998, chrome, 0, time.Hour, 50, "/a.png") + visit(999, "curl/8\\x1b[2J", 0, 30*time.Minute, 30, "/search")
	for i := range 120 { // more paths than a client's memory holds
		log += visit(999, "curl/8\\x1b[2J", 30*time.Minute+time.Duration(i)*15*time.Second, 0, 1, fmt.Sprint("/item/", i))
	}
	got := run(t, log, withHeadroom())
	candidates := []suggest.Candidate{
		{Limits: []int64{1, 0, 12}, Browsers: suggest.Denials{1, 38}, Others: suggest.Denials{1, 138}, Static: 38},
		{Headroom: 2, Chosen: true, Limits: []int64{2, 25, 100}, Others: suggest.Denials{1, 50}},
		{Headroom: 4, Limits: []int64{4, 50, 200}},
	}
	denied := []suggest.Client{{
		Key: []string{"10.0.3.231"}, Kind: suggest.Script, Agent: `curl/8\x1b[2J`, Path: "/search",
		Requests: 150, Denied: 50, Peaks: []int64{1, 4, 150}, Exceeds: []string{"hour"},
	}}
	if diff := cmp.Diff([]any{candidates, denied, (*suggest.Hint)(nil)}, []any{got.Candidates, got.Denied, got.Hint}); diff != "" {
		t.Errorf("figures (-want +got):\n%s", diff)
	}
}

func TestTheProposedConditionLeavesOutStaticFiles(t *testing.T) {
	log := site(chrome, "/app.js") + visit(999, chrome, 0, time.Hour, 50, "/a.PNG?v=1")
	o := withHeadroom()
	hint := run(t, log, o).Hint
	if hint == nil || !strings.Contains(hint.Message, "38 of 38") {
		t.Fatalf("the hint is %+v", hint)
	}
	o.When = []string{hint.When}
	if got := run(t, log, o); got.Requests != 201 || got.Hint != nil {
		t.Errorf("with the condition, %d requests count, want 201; the hint is %+v", got.Requests, got.Hint)
	}
	disguised := visit(998, chrome, 0, time.Hour, 5, "/export;.css") // Tomcat serves /export
	if got := run(t, log+disguised, o); got.Requests != 201+5 {
		t.Errorf("%d requests count, want 206 with those that only look like static files", got.Requests)
	}
}

func TestThePolicyNamesItsDefaultDomain(t *testing.T) {
	for namespace, want := range map[string]string{"": "domain NAMESPACE.web,", "shop": "domain shop.web,"} {
		o := byAddress()
		o.Namespace = namespace
		if got := run(t, steady(1, 0, time.Minute), o).YAML; !strings.Contains(got, want) {
			t.Errorf("the policy lacks %q:\n%s", want, got)
		}
	}
}

func TestEachLimitIsTheEdgeOfAStep(t *testing.T) {
	got := run(t, site(chrome, "/app.js")+visit(999, googlebot, 0, time.Hour, 13, "/"), withHeadroom())
	steps := got.Periods[2].Steps
	if want := []suggest.Step{{UpTo: 12, Browsers: 200}, {UpTo: 15, Others: 1}}; !slices.Equal(steps[8:10], want) || steps[len(steps)-1].UpTo != 60 {
		t.Errorf("steps %v, want %v among them, and 60 at the end", steps, want)
	}
}
