package expression_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

func TestUnreadable(t *testing.T) {
	const a, b = "request.json['a']", "request.json['b']"
	for _, c := range []struct {
		cost   string
		values request.Values // of the body, the query and the claims
		want   string
	}{
		{"int(" + a + ")", request.Values{"a": "50"}, ""},
		{"int(" + a + ")", request.Values{"a": "50.5"}, a},
		{"int(" + a + ")", request.Values{"a": "99999999999999999999"}, a},
		{"int(" + a + ")", request.Values{}, ""},
		{"int(double(" + a + "))", request.Values{"a": "50.5"}, ""},
		{"int(" + a + ") * int(" + b + ")", request.Values{"a": "5"}, ""},
		{"int(" + a + ") * int(" + b + ")", request.Values{"b": "5_0"}, b},
		{"int(" + a + ") * (" + b + " == 'hd' ? 2 : 1)", request.Values{"b": "hd"}, ""},
		{a + ".matches('^[0-9]+$') ? int(" + a + ") : 100", request.Values{"a": "many"}, ""},
		{"{'small': 1, 'large': 9}[" + a + "]", request.Values{"a": "Large"}, a},
		{"int(request.query['a'])", request.Values{"a": "5e1"}, "request.query['a']"},
		{"int(jwt['b']) * int(" + a + ")", request.Values{"a": "5", "b": "gold"}, ""},
		{"response.status == 200 ? int(" + a + ") : 0", request.Values{"a": "5e1"}, a},
		{"int(response.headers['x']) * int(" + a + ")", request.Values{"a": "5"}, ""},
	} {
		cost, err := new(expression.Compiler).Int(c.cost)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		if value, found := cost.Unreadable(&expression.Input{HTTP: &request.HTTP{JSON: c.values, Query: c.values, JWT: anyIssuer(c.values)}}); found {
			got = value.Variable()
		}
		if got != c.want {
			t.Errorf("%s for %v: %q is unreadable, want %q", c.cost, c.values, got, c.want)
		}
	}
}

type anyIssuer request.Values

func (v anyIssuer) Claim(_, name string) string { return v[name] }
