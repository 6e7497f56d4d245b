package policy_test

import (
	"slices"
	"strings"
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

func TestRowsOfOneClientWithDifferentCreditsGetAWarning(t *testing.T) {
	p := paid()
	p.Limits = []policy.Limit{{
		Name: "quota", Key: []string{"row['org']"}, KeyVisibility: "Plain", Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "Month"},
		Sharing: "Exact", Refunds: policy.RefundsDeny, Credits: &policy.Credits{Bought: "int(row['bought'])", Pack: "row['pack']"},
	}}
	s, err := policy.Compile(policy.New("", []policy.Policy{p}))
	if err != nil {
		t.Fatal(err)
	}
	name, _ := p.TableName()
	if got := s.TableReads()[name].Credits; !slices.Equal(got, []string{"bought", "pack"}) {
		t.Errorf("the credits read the columns %q", got)
	}
	for second, warns := range map[[3]string]bool{
		{"acme", "100", "june"}: false, {"globex", "5", ""}: false, {"globex", "", ""}: false,
		{"acme", "100", ""}: true, {"acme", "200", "june"}: true, {"acme", "", ""}: true,
	} {
		rows := table.New()
		for key, row := range map[string][3]string{"a": {"acme", "100", "june"}, "b": second} {
			_ = rows.Put(key, []table.Field{{Column: "org", Value: row[0]}, {Column: "bought", Value: row[1]}, {Column: "pack", Value: row[2]}})
		}
		got := strings.Join(s.TableReaders(name)[0].WarningsWith(rows.Table()), "")
		if strings.Contains(got, `the client ["acme"] of limit quota has rows with different credits`) != warns {
			t.Errorf("with the second row %q, the warning is %q", second, got)
		}
	}
}
