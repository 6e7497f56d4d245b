package console_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer/internal/inspection/console"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

var document = policy.New("default", []policy.Policy{{Namespace: "shop", Name: "web", Domain: "web", Limits: []policy.Limit{
	{Name: "per-client", Key: []string{"request.path"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 10, Per: "1s"}},
	{Name: "capacity", Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 600, Per: "1m"}},
	{Name: "budget", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1000, Per: "Day"}},
	{Name: "trial", Key: []string{"request.path"}, Algorithm: policy.TokenBucket, Rate: policy.Rate{Requests: 1, Per: "1s"}, Mode: policy.Shadow},
}}})

// pool is a pool of enforcers whose usage grows by the same amount every second.
type pool struct {
	started  time.Time
	consoles map[string]*console.Console
	silent   map[string]bool // they do not answer
	digest   map[string]string

	apiServer map[string]string // why an enforcer cannot watch it

	knows map[string][]inspect.RecentClient // what each enforcer finds in any search
}

func newPool(names ...string) *pool {
	p := &pool{time.Now(), map[string]*console.Console{}, map[string]bool{}, map[string]string{}, map[string]string{}, nil}
	for _, name := range names {
		p.consoles[name] = console.New(console.Options{
			State:    func() report.State { return p.state(name) },
			Read:     func() console.Reading { return console.Reading{} },
			Document: func() *policy.Document { return document },
			Peers: func() (peers []console.Peer) {
				for _, other := range names {
					if other != name {
						peers = append(peers, console.Peer{Node: other, Zone: "zone-of-" + other, Connected: !p.silent[other]})
					}
				}
				return peers
			},
			Clients: func() []console.Client {
				return []console.Client{
					client("per-client", "#a", 3, 4), client("trial", "#a", 3, 10), client("trial", "#b", 1, 5),
					{Client: inspect.Client{Name: inspect.Name{Namespace: "shop", Policy: "web", Limit: "capacity"}}, PerSecond: 4},
				}
			},
			Planned: func() int { return len(names) },
			Find:    func(string, int) *inspect.Recent { return &inspect.Recent{Clients: p.knows[name]} },
			Check:   func([]inspect.RecentClient) {},
			Queues:  func() []inspect.Queue { return nil },
			Used:    func(inspect.Name) console.Use { return console.Use{Used: 250, Allowed: 1000} },
			Send: func(node string, message []byte) error {
				switch {
				case p.consoles[node] == nil:
					return errors.New("unknown")
				case !p.silent[node]:
					go p.consoles[node].Receive(message)
				}
				return nil
			},
		})
		p.consoles[name].NotePolicies()
	}
	return p
}

func client(limit, key string, perSecond, used float64) console.Client {
	name := inspect.Name{Namespace: "shop", Policy: "web", Limit: limit}
	return console.Client{Client: inspect.Client{Name: name, Key: []string{key}}, PerSecond: perSecond, Use: console.Use{Used: used, Allowed: 10}}
}

func (p *pool) state(name string) report.State {
	now := time.Now()
	n := int64(now.Sub(p.started).Seconds())
	return report.State{
		Node: name, Version: "v1", Started: p.started, Now: now, Ready: true, Warnings: []string{"proxy 10.0.0.7 reports no path"},
		Document: &report.Document{Digest: p.digest[name]}, APIServer: p.apiServer[name],
		Policies: []report.Policy{{Namespace: "shop", Name: "web", Limits: []report.Usage{
			{Name: "per-client", Admitted: 2 * n, Limited: n}, {Name: "capacity", Admitted: 3 * n}, {Name: "budget", Admitted: n}, {Name: "trial", Admitted: n, Limited: 4 * n},
		}}},
	}
}

func (p *pool) figures(t *testing.T, name string) (f console.Figures) {
	t.Helper()
	w := get(p.consoles[name], "/v1/figures")
	if err := json.Unmarshal(w.Body.Bytes(), &f); err != nil {
		t.Fatalf("%v: %d %s", err, w.Code, w.Body)
	}
	return f
}

func get(h http.Handler, path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w
}

func TestEachEnforcerHasTheFiguresOfThePool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("a", "b", "c")
		p.apiServer["c"] = "access denied"
		time.Sleep(10 * time.Second)
		if f := p.figures(t, "b"); f.Measured || len(f.Enforcers) != 3 {
			t.Errorf("the first answer: %+v, want three enforcers and no rates yet", f)
		}
		time.Sleep(2 * time.Second)
		f := p.figures(t, "b")

		var got []string
		for _, l := range f.Limits {
			got = append(got, fmt.Sprintf("%s %s: %v+%v/s %d+%d, %v of %v, capacity %v, per client %v, shadow %v", l.Limit, l.Rate,
				l.Admitted, l.Limited, l.AdmittedTotal, l.LimitedTotal, l.Fullest.Used, l.Fullest.Allowed, l.Capacity, l.PerClient, l.Shadow))
		}
		want := []string{
			"per-client 10 per 1s: 6+3/s 72+36, 4 of 10, capacity 0, per client true, shadow false",
			"capacity 600 per 1m: 9+0/s 108+0, 0 of 0, capacity 10, per client false, shadow false",
			"budget 1000 per day: 3+0/s 36+0, 250 of 1000, capacity 0, per client false, shadow false",
			"trial 1 per 1s: 3+12/s 36+144, 10 of 10, capacity 0, per client true, shadow true",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("limits (-want +got):\n%s", diff)
		}
		clients := []console.Client{client("per-client", "#a", 9, 4), client("trial", "#a", 9, 10), client("trial", "#b", 3, 5)}
		clients[1].Shadow = true
		clients[2].Shadow = true
		if diff := cmp.Diff(clients, f.Clients); diff != "" {
			t.Errorf("clients (-want +got):\n%s", diff)
		}
		if f.Node != "b" || !f.Measured || f.Policies != 1 || len(f.Warnings) != 2 || !strings.HasPrefix(f.Warnings[1], "c cannot watch the API server") {
			t.Errorf("figures %+v", f)
		}
	})
}

// Other enforcers may still send names after a change to Hash, and their answers count for a while.
func TestOnlyLimitsWithPlainKeysHaveNames(t *testing.T) {
	named := func(limit string) console.Client {
		c := client(limit, "#a", 1, 1)
		c.PlainKey = []string{"alice"}
		return c
	}
	shares := []console.Share{
		{Clients: []console.Client{named("trial"), named("per-client")}},
		{Clients: []console.Client{client("trial", "#a", 5, 1)}},
	}
	for visibility, want := range map[string]string{policy.KeyPlain: "per-client [] 1, trial [alice] 6, ", "": "per-client [] 1, trial [] 6, "} {
		p := document.Policies[0]
		p.Limits = slices.Clone(p.Limits)
		p.Limits[3].KeyVisibility = visibility
		got := ""
		for _, c := range console.Merge(policy.New("default", []policy.Policy{p}), shares, nil).Clients {
			got += fmt.Sprintf("%s %v %v, ", c.Limit, c.PlainKey, c.PerSecond)
		}
		if got != want {
			t.Errorf("with keyVisibility %q: %s, want %s", visibility, got, want)
		}
	}
}

// The owner of the slots knows no keys, and the enforcers that see the requests know no slots.
// Only the owner of a capacity knows how many slots are in use, and all requests may go to other enforcers.
func TestAnOwnerWithoutRequestsReportsItsSlots(t *testing.T) {
	name := inspect.Name{Namespace: "shop", Policy: "web", Limit: "capacity"}
	owned := report.Usage{Name: name.Limit, Shares: &report.Shares{InFlight: true, Capacity: 4, Used: 3}}
	p := &pool{consoles: map[string]*console.Console{"a": console.New(console.Options{
		State: func() report.State {
			return report.State{Node: "a", Policies: []report.Policy{{Namespace: name.Namespace, Name: name.Policy, Limits: []report.Usage{owned}}}}
		},
		Read:     func() console.Reading { return console.Reading{} },
		Document: func() *policy.Document { return document },
		Peers:    func() []console.Peer { return nil },
		Clients:  func() []console.Client { return nil },
		Planned:  func() int { return 1 },
		Queues:   func() []inspect.Queue { return []inspect.Queue{{Name: name}} },
	})}}
	if got, want := p.figures(t, "a").Limits[1].Fullest, (console.Use{Used: 3, Allowed: 4}); got != want {
		t.Errorf("the capacity has %+v, want %+v", got, want)
	}
}

func TestQueuesJoinSlotsAndKeys(t *testing.T) {
	name := client("trial", "", 0, 0).Name
	queue := func(clients ...inspect.Share) console.Share {
		for i := range clients {
			clients[i].Name = name
		}
		return console.Share{Queues: []inspect.Queue{{Name: name, Clients: clients}}}
	}
	shares := []console.Share{
		queue(inspect.Share{CounterID: "1", Slots: 3}, inspect.Share{CounterID: "2", Slots: 1, Waiting: 7}),
		queue(inspect.Share{CounterID: "2", Client: inspect.Client{Key: []string{"#b"}}, PlainKey: []string{"bob"}}, inspect.Share{CounterID: "idle", Asked: 9}),
	}
	for visibility, want := range map[string]string{policy.KeyPlain: "[#b] [bob] 1 7, [] [] 3 0, ", "": "[#b] [] 1 7, [] [] 3 0, "} {
		p := document.Policies[0]
		p.Limits = slices.Clone(p.Limits)
		p.Limits[3].KeyVisibility = visibility
		got := ""
		for _, c := range console.Merge(policy.New("default", []policy.Policy{p}), shares, nil).Queues[0].Clients {
			got += fmt.Sprintf("%v %v %d %d, ", c.Key, c.PlainKey, c.Slots, c.Waiting)
		}
		if got != want {
			t.Errorf("with keyVisibility %q: %s, want %s", visibility, got, want)
		}
	}
}

// A private address is shown in full, with or without keyVisibility: Plain.
func TestANamedAddressAppearsOnce(t *testing.T) {
	named := client("trial", "10.1.2.3", 1, 1)
	named.PlainKey = named.Key
	p := document.Policies[0]
	p.Limits = slices.Clone(p.Limits)
	p.Limits[3].KeyVisibility = policy.KeyPlain
	p.Limits[3].Mode = policy.Enforce
	shares := []console.Share{{Clients: []console.Client{named, client("per-client", "10.1.2.3", 1, 1)}}}
	if got := console.Merge(policy.New("default", []policy.Policy{p}), shares, nil).Clients; len(got) != 1 {
		t.Errorf("clients %+v, want one", got)
	}
}

func TestEnforcersSeeEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("a", "b", "c", "d")
		p.silent["d"] = true
		p.digest["c"] = "other"
		var got []string
		for _, e := range p.figures(t, "b").Enforcers {
			got = append(got, fmt.Sprintf("%s in %s: answers %v, current %v, connected %v, apart %v", e.Node, e.Zone, e.Answers, e.Current, e.Connected, e.Apart))
		}
		want := []string{
			"b in zone-of-b: answers true, current true, connected [a c], apart [d]",
			"a in zone-of-a: answers true, current true, connected [b c], apart [d]",
			"c in zone-of-c: answers true, current false, connected [a b], apart [d]",
			"d in zone-of-d: answers false, current false, connected [], apart []",
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("enforcers (-want +got):\n%s", diff)
		}
	})
}

func TestTheLastAnswerCountsForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool("a", "b")
		answers := func() bool { return p.figures(t, "a").Enforcers[1].Answers }
		answers()
		p.silent["b"] = true
		time.Sleep(2 * time.Second)
		if !answers() {
			t.Error("one lost answer removes an enforcer from the figures")
		}
		time.Sleep(5 * time.Second)
		if answers() {
			t.Error("the figures include an enforcer that has long been silent")
		}
	})
}

func TestThePageLoadsOnlyItsOwnFiles(t *testing.T) {
	c := newPool("a").consoles["a"]
	page := get(c, "/")
	policies := strings.Split(page.Header().Get("Content-Security-Policy"), "; ")
	if page.Code != http.StatusOK || !slices.Contains(policies, "default-src 'none'") || strings.Contains(strings.Join(policies, ""), "unsafe") {
		t.Errorf("GET /: %d, with the policy %q", page.Code, policies)
	}
	for path, kind := range map[string]string{
		"console/console.css": "text/css", "console/console.js": "text/javascript", "console/icon.svg": "image/svg+xml",
		"console/base.css": "text/css", "console/plot.css": "text/css", "console/plot.js": "text/javascript",
		"console/cells.js": "text/javascript", "console/limits.js": "text/javascript", "console/clients.js": "text/javascript",
	} {
		if !strings.Contains(page.Body.String(), `"`+path+`"`) {
			t.Errorf("the page does not use %s by a relative path, which the proxy of the API server needs", path)
		}
		if w := get(c, "/"+path); w.Code != http.StatusOK || !strings.HasPrefix(w.Header().Get("Content-Type"), kind) {
			t.Errorf("GET /%s: %d %s", path, w.Code, w.Header().Get("Content-Type"))
		}
	}
	if w := get(c, "/console/"); w.Code != http.StatusNotFound {
		t.Errorf("GET /console/: %d, want no list of files", w.Code)
	}
}

func TestASearchJoinsTheClientsOfAllEnforcers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		found := func(hash string, denied int64) inspect.RecentClient {
			return inspect.RecentClient{Name: client("per-client", "", 0, 0).Name, Hashes: []string{hash}, Denied: denied, Handle: "secret"}
		}
		banned := found("#banned", 0)
		banned.BannedUntil = time.Now().Add(time.Hour)
		named := found("#named", 9) // by an enforcer whose limit still has keyVisibility: Plain
		named.PlainKey = []string{"alice"}
		stranger := found("#stranger", 0)
		stranger.IsTyped = true
		p := newPool("a", "b", "c")
		p.silent["c"] = true
		p.knows = map[string][]inspect.RecentClient{"a": {found("#both", 1), stranger}, "b": {found("#both", 2), banned, named}}

		f := p.consoles["a"].Figures(t.Context(), "text").Found
		var got []string
		for _, c := range f.Clients {
			got = append(got, fmt.Sprint(c.Hashes, c.Denied, c.Handle))
		}
		if want := []string{"[#banned] 0", "[#both] 3"}; !slices.Equal(got, want) || !slices.Equal(f.Lacks, []string{"c"}) || f.IsCut {
			t.Errorf("got %q in %+v, want %q without enforcer c", got, f, want)
		}

		for i := range 60 {
			p.knows["b"] = append(p.knows["b"], found(fmt.Sprint("#", i), 1))
		}
		if f := p.consoles["a"].Figures(t.Context(), "text").Found; !f.IsCut || len(f.Clients) > 50 {
			t.Errorf("%d clients, cut: %v", len(f.Clients), f.IsCut)
		}
	})
}

func TestASearchBeyondItsBoundsIsRefused(t *testing.T) {
	c := newPool("a").consoles["a"]
	for text, want := range map[string]int{"m%C3%BCller": 200, "100%": 400, strings.Repeat("a", 5000): 400, strings.Repeat("a%20", 17): 400} {
		w := httptest.NewRecorder()
		r := httptest.NewRequest(http.MethodGet, "/v1/figures", nil)
		r.Header.Set(inspect.SearchHeader, text)
		c.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%.20s: %d %.200s, want %d", text, w.Code, w.Body, want)
		}
	}
}

func TestASearchFindsALimitBeyondTheBusiest(t *testing.T) {
	var policies []policy.Policy
	for i := range 600 {
		policies = append(policies, policy.Policy{Namespace: "shop", Name: fmt.Sprintf("p%03d", i), Limits: []policy.Limit{{Name: "l"}}})
	}
	f := console.Merge(policy.New("default", policies), []console.Share{{}}, []string{"P599", "shop"})
	if last := f.Limits[len(f.Limits)-1]; last.Policy != "p599" || f.MoreLimits != 100 {
		t.Errorf("the last limit is %s, and %d are left out", last.Name, f.MoreLimits)
	}
}

// Enforcers of other releases may send anything.
func FuzzReceive(f *testing.F) {
	f.Add([]byte("x"))
	f.Add(console.Question("b"))
	f.Add(console.QuestionForPast("b", math.MinInt64))
	f.Add(console.QuestionForClients("b", "acme"))
	f.Fuzz(func(_ *testing.T, text []byte) { newPool("a", "b").consoles["a"].Receive(text) })
}
