package loader

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/source"
)

// oneTable is a TableSource in which all tables have the same state.
type oneTable struct {
	set     table.Set
	wanted  map[table.Name]table.Reads
	hasRows bool
	problem string
}

func (o *oneTable) Rows() *table.Set                       { return &o.set }
func (o *oneTable) Want(wanted map[table.Name]table.Reads) { o.wanted = wanted }
func (o *oneTable) State(table.Name) (bool, string)        { return o.hasRows, o.problem }

// version returns a policy, which reads a table unless its name is "".
func version(name string, generation int64, tableName string) policy.Policy {
	l := policy.Limit{Name: "l", Algorithm: policy.TokenBucket, Sharing: "Gossip", Burst: 1, Rate: policy.Rate{Requests: 1, Per: "1s"}}
	p := policy.Policy{Namespace: "shop", Name: name, Domain: name, Generation: generation}
	if tableName != "" {
		p.Table = &policy.Table{Name: tableName, Key: "request.path"}
		l.Key = []string{"row['org']"}
	}
	p.Limits = []policy.Limit{l}
	return p
}

func TestAPolicyWaitsForItsTable(t *testing.T) {
	e, err := engine.New(engine.Options{Node: "a", MaxKeys: 1000})
	if err != nil {
		t.Fatal(err)
	}
	tables := &oneTable{}
	l := &Loader{Engine: e.Driver(), Now: clock.New().Now, Tables: tables, Log: slog.New(slog.DiscardHandler)}
	update := func(policies ...policy.Policy) { l.update(source.Update{Document: policy.New("default", policies)}) }
	expect := func(when, want, reason string) {
		t.Helper()
		l.checkWaits()
		var got []string
		for _, p := range e.Snapshot().Document.Policies {
			got = append(got, fmt.Sprint(p.Name, p.Generation))
		}
		if strings.Join(got, " ") != want || !strings.Contains(l.Rejected(), reason) || reason == "" && l.Rejected() != "" {
			t.Errorf("%s, %q are in force because of %q; want %q because of %q", when, got, l.Rejected(), want, reason)
		}
	}
	update(version("gains", 1, ""), version("other", 1, ""))
	update(version("gains", 2, "customers"), version("new", 1, "customers"), version("other", 2, ""))
	expect("during the first load", "gains1 other2", "")
	if reads := tables.wanted[table.Name{Namespace: "shop", Name: "customers"}]; len(reads.Columns) != 1 {
		t.Errorf("the wanted tables are %v", tables.wanted)
	}

	tables.problem = "the database is down"
	expect("after it has failed", "gains1 new1 other2", "policy shop/gains keeps its last version until the table customers has rows: the database is down")
	tables.hasRows = true
	expect("with the rows", "gains2 new1 other2", "")

	tables.hasRows = false
	update(version("gains", 3, "partners"), version("new", 2, "customers"))
	expect("when only one names another table", "gains2 new2", "table partners")
	if len(tables.wanted) != 2 {
		t.Errorf("the wanted tables are %v, want the old and the new one", tables.wanted)
	}
}
