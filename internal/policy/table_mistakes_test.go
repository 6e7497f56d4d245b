package policy_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

func TestAnOverrideThatMatchesNoRowGetsAWarning(t *testing.T) {
	rows := table.New()
	_ = rows.Put("alice", []table.Field{{Column: "org", Value: "Acme"}})
	for _, c := range []struct {
		key, pattern string
		want         int
	}{
		{"row['org']", "alice", 1},
		{"row['org']", "acme", 1},
		{"row['org']", "Acme", 0},
		{"row['org']", "", 0},
		{"row['org']", "trial-*", 0},
		{"row['org'].lowerAscii()", "acme", 0},
		{"jwt['sub']", "bob", 0},
	} {
		p := paid()
		p.Limits[0].Key = []string{c.key}
		p.Limits[0].Overrides = []policy.Override{{Key: []string{c.pattern}, Deny: true}}
		s, err := policy.Compile(policy.New("", []policy.Policy{p}))
		if err != nil {
			t.Fatal(err)
		}
		name, _ := p.TableName()
		if got := s.TableReaders(name)[0].WarningsWith(rows.Table()); len(got) != c.want {
			t.Errorf("%+v: the warnings are %q", c, got)
		}
	}
}
