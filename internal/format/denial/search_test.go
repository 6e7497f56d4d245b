package denial

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"time"
)

// line returns 2 denials of a second, some minutes after noon. The client may try again after a further half minute.
func line(node, limit string, minute int, key ...string) Sum {
	first := noon.Add(time.Duration(minute) * time.Minute)
	s := Sum{Name: Name{"shop", "web", limit}, Reason: UsedUp, Count: 2, First: first, Last: first.Add(time.Second), Until: first.Add(31 * time.Second), Node: node}
	for _, part := range key {
		s.Client = append(s.Client, Hash(part))
	}
	return s
}

func TestSearch(t *testing.T) {
	ban := line("a", "logins", 200, "carol")
	flood := line("a", "orders", 30)
	lost := line("b", "", 300)
	ban.Reason = Banned
	ban.Until = ban.First.Add(time.Hour)
	flood.Reason = Omitted
	lost.Reason = Omitted
	lost.Name = Name{}
	log := []Sum{
		line("a", "orders", 1, "alice"), line("b", "orders", 0, "alice"), line("a", "orders", 0, "alice"), line("a", "orders", 0, "alice"), // one is repeated
		line("a", "orders", 30, "alice"), line("a", "orders", 0, "bob"), line("a", "paths", 60, "/a", "Bearer alice"), line("a", "paths", 60, "/b", "Bearer alice"),
		line("a", "networks", 90, "2001:db8::/64"), line("a", "all", 100), line("a", "orders", 110, ""), ban, flood, lost,
		line("a", "hashed", 120, fmt.Sprintf("%x", sha256.Sum256([]byte("alice")))),
	}
	at := func(minute int, key ...string) Question {
		return Question{Key: key, From: noon.Add(time.Duration(minute) * time.Minute), To: noon.Add(time.Duration(minute+1) * time.Minute)}
	}
	for _, c := range []struct {
		name     string
		question Question
		want     []string
	}{
		{"an episode is whole, although the time is a part of it", at(0, "alice"), []string{"denied orders 6 12:00:00-12:01:31"}},
		{"the hash of kubectl sluice requests", at(1, "#2bd806c9"), []string{"denied orders 6 12:00:00-12:01:31"}},
		{"a key that the limit lowers", at(1, " Alice"), []string{"denied orders 6 12:00:00-12:01:31"}},
		{"a key that the limit hashes", at(120, "alice"), []string{"denied hashed 2 14:00:00-14:00:31"}},
		{"a flood on the same limit", at(30, "alice"), []string{"denied orders 2 12:30:00-12:30:31", "omitted orders 2 12:30:00-12:30:31"}},
		{"a part of the key", at(60, "alice"), []string{"denied paths 2 13:00:00-13:00:31", "denied paths 2 13:00:00-13:00:31"}},
		{"all parts", at(60, "/b,alice"), []string{"denied paths 2 13:00:00-13:00:31"}},
		{"only the digits of a hash", at(1, "2bd806c97f0e00af"), []string{"denied orders 6 12:00:00-12:01:31"}},
		{"any of two keys", at(90, "alice", "2001:db8::7"), []string{"denied networks 2 13:30:00-13:30:31"}},
		{"the network of an address", at(90, "2001:DB8::7"), []string{"denied networks 2 13:30:00-13:30:31"}},
		{"another network", at(90, "2001:db9::7"), nil},
		{"a limit without a key", at(100, "alice"), []string{"shared all 2 13:40:00-13:40:31"}},
		{"a missing key", at(110, "alice"), []string{"shared orders 2 13:50:00-13:50:31"}},
		{"a ban that began earlier", at(230, "carol"), []string{"denied logins 2 15:20:00-16:20:00"}},
		{"one limit", Question{Key: []string{"carol"}, Limit: Name{Limit: "logins"}}, []string{"denied logins 2 15:20:00-16:20:00", "omitted  2 17:00:00-17:00:31"}},
		{"another namespace", Question{Key: []string{"alice"}, Limit: Name{Namespace: "bank"}}, []string{"omitted  2 17:00:00-17:00:31"}},
	} {
		s := NewSearch(c.question)
		for i := range log {
			s.Add(&log[i])
		}
		var got []string
		a := s.Answer()
		for i, sums := range [][]Sum{a.Denials, a.Shared, a.Omitted} {
			for _, e := range sums {
				got = append(got, fmt.Sprint([]string{"denied", "shared", "omitted"}[i], " ", e.Limit, " ", e.Count, " ", e.First.Format(time.TimeOnly), "-", e.Until.Format(time.TimeOnly)))
			}
		}
		if !slices.Equal(got, c.want) || !slices.Equal(a.Nodes, []string{"a", "b"}) {
			t.Errorf("%s: %q of %v, want %q", c.name, got, a.Nodes, c.want)
		}
	}
}

func TestIsComputed(t *testing.T) {
	for expression, want := range map[string]bool{
		"source.address.network(64)":               false,
		`request.json["user"].trim().lowerAscii()`: false,
		"sha256(request.headers['x-api-key'])":     false,
		"jwt['iss'] + jwt['sub']":                  true,
		"request.path.split('/')[2]":               true,
		"sha256(jwt['sub']).upperAscii()":          true,
		"sha256(request.headers['authorization'])": true,
		"request.headers['x-forwarded-for']":       true,
		"row['account']":                           true,
	} {
		if got := IsComputed(expression); got != want {
			t.Errorf("%s: %t, want %t", expression, got, want)
		}
	}
}

func TestAKeyIsFoundAsTheClientSentIt(t *testing.T) {
	for sent, counted := range map[string]string{"a%40b": "a@b", "a+b": "a b", "shop.example:8443": "shop.example", "abc": "Token abc"} {
		if !wantedOf(sent).matches(Hash(counted)) {
			t.Errorf("%s does not find %s", sent, counted)
		}
	}
	if wantedOf("user:42").matches(Hash("user")) {
		t.Error("user:42 finds another client")
	}
}
