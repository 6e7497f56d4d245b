package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// ask sends a question to the admin port, and decodes the answer into out.
func (r *running) ask(method, path, question string, out any) {
	r.t.Helper()
	req, err := http.NewRequestWithContext(r.t.Context(), method, "http://"+r.Admin+path, strings.NewReader(question))
	if err != nil {
		r.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := json.NewDecoder(resp.Body).Decode(out); err != nil || resp.StatusCode != http.StatusOK {
		r.t.Fatalf("%s %s %s: %s, %v", method, path, question, resp.Status, err)
	}
}

func TestInspectionsOfARequest(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(5))
		e := start(t, enforcer.Options{Policies: path, Node: "n"})
		const alice = `{"domain": "web", "headers": {"X-Api-Key": "alice"}}`

		var explained inspect.Explanation
		e.ask(http.MethodPost, "/v1/explain", alice, &explained)
		var got []string
		for _, f := range explained.Limits {
			got = append(got, fmt.Sprintf("%s %v %v", f.Limit, f.Key, f.Missing))
		}
		want := []string{"per-client [{request.headers['x-api-key'] alice }] []", "per-tenant [] [descriptor['tenant']]"}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("limits (-want +got):\n%s", diff)
		}

		tried := func() string {
			var a inspect.Answer
			e.ask(http.MethodPost, "/v1/try", alice, &a)
			return fmt.Sprintf("%s: %s by %s, %d left", a.Node, a.Outcome, a.Decided, *a.Limits[0].Remaining)
		}
		for range 10 {
			if got := tried(); got != "n: admitted by shop/web/per-client, 4 left" {
				t.Fatalf("a try of the first request: %s", got)
			}
		}
		e.check("web", "alice", 5)
		if got := tried(); got != "n: denied by shop/web/per-client, 0 left" {
			t.Errorf("a try of the sixth request: %s", got)
		}
	})
}

// An operator resets each enforcer of a pool. Then all of them agree.
func TestAPoolResetsAClient(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, perHour(6))
		pool := startPool(t, 3, enforcer.Options{Policies: path})
		for i := range 6 {
			pool[i%3].check("web", "alice", 1)
		}
		const alice = `{"namespace": "shop", "policy": "web", "limit": "per-client", "key": ["alice"]}`
		var counter inspect.Counter
		left := func(e *running, want int64) {
			t.Helper()
			enforcertest.Soon(t, "the remaining tokens", func() error {
				e.ask(http.MethodPost, "/v1/keys", alice, &counter)
				if counter.Remaining != want {
					return fmt.Errorf("%d, want %d", counter.Remaining, want)
				}
				return nil
			})
		}
		for _, e := range pool {
			left(e, 0)
		}
		for i, e := range pool {
			e.ask(http.MethodPut, "/v1/keys", alice, &counter)
			if want := fmt.Sprint("node-", i); counter.Node != want {
				t.Errorf("%s reports the reset, want %s", counter.Node, want)
			}
		}
		for _, e := range pool {
			left(e, 6)
		}
		admitted := 0
		for range 10 {
			if code, _ := pool[2].check("web", "alice", 1); code == http.StatusOK {
				admitted++
			}
		}
		if admitted != 6 {
			t.Errorf("%d admitted of a full counter, want 6", admitted)
		}
	})
}

// With exact sharing, one enforcer owns the count. A reset at any enforcer reaches the owner,
// and every enforcer reports the owner's count.
func TestAResetReachesTheOwner(t *testing.T) {
	enforcertest.InMemory(t, func(t *testing.T) {
		path := enforcertest.PolicyFile(t, strings.Replace(perHour(6), "per: 1h}", "per: 1h}, sharing: Exact", 1))
		pool := startPool(t, 3, enforcer.Options{Policies: path})
		const alice = `{"namespace": "shop", "policy": "web", "limit": "per-client", "key": ["alice"]}`
		look := func(e *running) (c inspect.Counter) {
			e.ask(http.MethodPost, "/v1/keys", alice, &c)
			return c
		}
		var owner, other *running
		enforcertest.Soon(t, "all to agree on the owner", func() error {
			by := map[string]bool{}
			owner = nil
			other = nil
			for _, e := range pool {
				c := look(e)
				by[c.KeptBy] = true
				if c.KeptBy == c.Node {
					owner = e
				} else {
					other = e
				}
			}
			if len(by) > 1 || owner == nil || other == nil {
				return fmt.Errorf("they report %v", by)
			}
			return nil
		})
		left := func(want int64) {
			t.Helper()
			enforcertest.Soon(t, "the remaining tokens", func() error {
				if got := look(owner).Remaining; got != want {
					return fmt.Errorf("%d, want %d", got, want)
				}
				return nil
			})
		}
		for range 6 { // the owner denies until it has met all other enforcers
			enforcertest.Soon(t, "the admission of a request within the limit", func() error {
				if code, _ := owner.check("web", "alice", 1); code != http.StatusOK {
					return fmt.Errorf("%d", code)
				}
				return nil
			})
		}
		left(0)
		var tried inspect.Answer
		owner.ask(http.MethodPost, "/v1/try", `{"domain": "web", "headers": {"X-Api-Key": "alice"}}`, &tried)
		if v := tried.Limits[0]; v.KeptBy != tried.Node || !v.Denied {
			t.Errorf("a try of the seventh request: %+v", v)
		}
		enforcertest.Soon(t, "a reset by another enforcer", func() error {
			var counter inspect.Counter
			other.ask(http.MethodPut, "/v1/keys", alice, &counter)
			if got := look(owner).Remaining; got != 6 {
				return fmt.Errorf("%d left, want 6", got)
			}
			return nil
		})
	})
}
