package engine_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

func TestOnUnreachableDecidesAnExactLimitWithoutItsTable(t *testing.T) {
	for onUnreachable, want := range map[string]int{"Deny": 0, "LocalShare": 10, "Admit": 100} {
		l := perOrganisation("Exact")
		l.Rate.Requests = 1000
		l.OnUnreachable = onUnreachable
		e := newEngine(t, compileAll(t, withTable("shop", l)))
		got := 0
		for i := range 100 {
			switch ans := ask(e, start, client(string(rune('a'+i%26)))); {
			case ans.Outcome == request.Admitted:
				got++
			case !ans.Unavailable():
				t.Fatalf("%s: the answer is %v, and does not say that the limit was not checked", onUnreachable, ans.Outcome)
			}
		}
		if got != want {
			t.Errorf("%s admits %d requests, want %d", onUnreachable, got, want)
		}
	}
}

func TestOnUnreachableDecidesAnExactQuotaWithoutItsStoredCounts(t *testing.T) {
	for _, c := range []struct {
		what, sharing, onUnreachable, per string
		always                            bool
		least, most                       int
	}{
		{"a paid quota", "Exact", "Deny", "Month", false, 0, 0},
		{"a budget that charges always", "Exact", "Deny", "Month", true, 0, 2}, // a node answers its first cost before it has asked
		{"a local share", "Exact", "LocalShare", "Month", false, 1, 12},
		{"a limit that admits", "Exact", "Admit", "Month", false, 60, 60},
		{"a short rate", "Exact", "Deny", "1s", false, 60, 60},
		{"an approximate quota", "Gossip", "", "Month", false, 60, 60},
	} {
		// If only the owner lacks them, the others must learn that from its answer.
		for _, onlyOwner := range []bool{false, true} {
			l := window(policy.FixedWindow, c.sharing, policy.Rate{Requests: 1000, Per: c.per})
			l.OnUnreachable = c.onUnreachable
			if c.always {
				l.Charge = policy.Always
			}
			p := newCurrentPool(t, 3, l)
			key := match.Hash(p.nodes[0].Seed().Value, p.nodes[0].Snapshot().Meters[0].Limit, []string{"a"})
			for _, e := range p.nodes {
				e.Records().SetLacking(!onlyOwner || record.Owned(e.Members().Table).Has(key))
			}
			if got := p.admits(client("a"), 60, 20*limit.Millisecond); got < c.least || got > c.most {
				t.Errorf("%s (only the owner: %t) admits %d requests, want %d to %d", c.what, onlyOwner, got, c.least, c.most)
			}
			if billed := p.billed(); c.always && billed != 60 {
				t.Errorf("%s (only the owner: %t) has counted %d of 60 tokens", c.what, onlyOwner, billed)
			}
			for _, e := range p.nodes {
				e.Storage().NoteStoredRecords(e.Seed().Value)
			}
			p.Run(2 * limit.Second)
			if got := p.admits(client("a"), 60, 20*limit.Millisecond); got != 60 {
				t.Errorf("%s (only the owner: %t) admits %d of 60 requests once the counts are there", c.what, onlyOwner, got)
			}
		}
	}
}
