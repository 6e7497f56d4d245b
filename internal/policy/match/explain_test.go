package match_test

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
)

// explained returns the charges in the result of Explain.
func explained(domain *policy.Domain, req *request.Request) (all []match.Charge) {
	for _, f := range match.Explain(domain, req) {
		if f.Charge != nil {
			all = append(all, *f.Charge)
		}
	}
	return all
}

func TestExplain(t *testing.T) {
	http := &request.HTTP{Method: "GET", Path: "/api", Headers: request.Values{"x-api-key": "acme"}}
	user := request.Descriptor{Entries: []request.Entry{{Key: "user", Value: "u"}}, Cost: 5, HasCost: true}
	own := request.Descriptor{Entries: user.Entries, Own: &request.OwnLimit{}}
	byKey := []string{"request.headers['x-api-key']"}
	for _, c := range []struct {
		name  string
		limit policy.Limit
		req   request.Request
		want  []string // findings: descriptor, what is missing, when, key, override, cost
	}{
		{
			"a condition that is false, and one that is true",
			policy.Limit{When: []string{"request.method == 'POST'", "request.path == '/api'"}, Key: byKey},
			request.Request{HTTP: http, Cost: 1},
			[]string{"-1 [] [false true] [] -1[] does not apply"},
		},
		{
			"the key, and the first override that matches",
			policy.Limit{Key: append([]string{"request.method"}, byKey...), Overrides: []policy.Override{{Key: []string{"GET", "a"}, Deny: true}, {Key: []string{"*", "ac*"}, Deny: true}}},
			request.Request{HTTP: http, Cost: 1},
			[]string{"-1 [] [] [GET acme] 1[* ac*] costs 1, denied"},
		},
		{
			"a limit that reads HTTP, and a request without it",
			policy.Limit{Key: byKey},
			request.Request{Cost: 1},
			[]string{"-1 [request] [] [] -1[] does not apply"},
		},
		{
			"missing entries, without any descriptor",
			policy.Limit{Key: []string{"descriptor['user']", "descriptor['plan']"}},
			request.Request{HTTP: http, Cost: 1},
			[]string{"-1 [descriptor['plan'] descriptor['user']] [] [] -1[] does not apply"},
		},
		{
			"a missing descriptor",
			policy.Limit{When: []string{"!('user' in descriptor)"}},
			request.Request{HTTP: http, Cost: 1},
			[]string{"-1 [descriptor] [] [] -1[] does not apply"},
		},
		{
			"each descriptor, except one with its own limit",
			policy.Limit{Key: []string{"descriptor['user']"}},
			request.Request{Cost: 1, Descriptors: []request.Descriptor{user, own, {Entries: []request.Entry{{Key: "x"}}}}},
			[]string{"0 [] [] [u] -1[] costs 5", "2 [descriptor['user']] [] [] -1[] does not apply"},
		},
		{
			"the networks of addresses",
			policy.Limit{Key: []string{"request.headers['x-real-ip'].network(64)", "descriptor['remote_address'].network(24, 64)"}},
			request.Request{
				HTTP: &request.HTTP{Headers: request.Values{"x-real-ip": "2001:db8:1:2::3"}}, Cost: 1,
				Descriptors: []request.Descriptor{{Entries: []request.Entry{{Key: "remote_address", Value: "203.0.113.9"}}}, {Entries: []request.Entry{{Key: "remote_address", Value: "10.0.0.1"}}}},
			},
			[]string{"0 [] [] [2001:db8:1:2::/64 203.0.113.0/24] -1[] costs 1", "1 [] [] [2001:db8:1:2::/64 10.0.0.0/24] -1[] costs 1"},
		},
		{
			"failed expressions count as true, as an empty text and as 1",
			policy.Limit{When: []string{"int(request.headers['x-api-key']) > 1"}, Key: []string{"{'a': 'b'}[request.path]"}, Cost: "1 / size(request.host)"},
			request.Request{HTTP: http, Cost: 3},
			[]string{"-1 [] [true, failed] [, failed] -1[] costs 1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got []string
			for _, f := range match.Explain(compile(t, c.limit).Domain("web"), &c.req) {
				line := fmt.Sprintf("%d %v %v %v %d%v ", f.Descriptor, f.Missing, values(f.When), values(f.Key), f.Override, f.Patterns)
				switch {
				case f.Charge == nil:
					line += "does not apply"
				case f.Charge.Deny:
					line += fmt.Sprintf("costs %d, denied", f.Charge.Cost)
				default:
					line += fmt.Sprintf("costs %d", f.Charge.Cost)
				}
				got = append(got, line)
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("findings (-want +got):\n%s", diff)
			}
		})
	}
}

// values formats values, and marks those of failed expressions.
func values[T any](all []match.Value[T]) (texts []string) {
	for _, v := range all {
		text := fmt.Sprint(v.Value)
		if v.Err != nil {
			text += ", failed"
		}
		texts = append(texts, text)
	}
	return texts
}
