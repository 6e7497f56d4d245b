package plugin

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/table"
)

// loadTables gives a snapshot the rows of the files in --table. It returns the policies whose table has no file.
func loadTables(ctx context.Context, o *Options, snapshot *policy.Snapshot, flags []string) (missing []*policy.Policy, _ error) {
	files, err := tablefile.ParseFlags(flags)
	if err != nil {
		return nil, err
	}
	l := tableLoader{words: ofFlags, note: o.note, warn: o.note}
	missing, err = l.load(ctx, snapshot, files)
	noteOverridesWithoutRow(o, snapshot)
	return missing, err
}

// noteOverridesWithoutRow prints the warnings that enforcers would have with the same rows. They are only notes, because a
// file may be a sample of the customers.
func noteOverridesWithoutRow(o *Options, snapshot *policy.Snapshot) {
	for _, name := range snapshot.Document.TableNames() {
		rows := snapshot.Tables.Of(name).Load()
		if rows == nil {
			continue
		}
		for _, l := range snapshot.TableReaders(name) {
			for _, warning := range l.WarningsWith(rows) {
				o.note("Note: " + warning)
			}
		}
	}
}

// tableLoader fills the tables of some policies from files.
type tableLoader struct {
	words      *wording
	note, warn func(text string)
}

// load returns the policies whose table has no file.
func (l tableLoader) load(ctx context.Context, snapshot *policy.Snapshot, files []tablefile.File) (missing []*policy.Policy, _ error) {
	all := snapshot.Document.TableNames()
	readsOf := snapshot.TableReads()
	for i, file := range files {
		served := slices.DeleteFunc(slices.Clone(all), func(name table.Name) bool { return tablefile.Find(files, name) != i })
		if len(served) == 0 {
			return nil, fmt.Errorf("%s: no policy reads this table, they read %q: correct the name, or remove %s", l.words.table+file.Name(), all, l.words.theTable)
		}
		rows, summary, err := file.Load(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.words.table+file.Name(), err)
		}
		var reads table.Reads
		for _, name := range served {
			reads = reads.Union(readsOf[name])
			snapshot.Tables.Of(name).Store(rows)
			l.note(fmt.Sprintf("Table %s has %s.", name, summary))
			if lacking := summary.Lacks(readsOf[name].Columns); len(lacking) > 0 {
				l.warn(fmt.Sprintf("Warning: limits read the columns %q, which are always empty because %s has only %.40q", lacking, file.Path, summary.Columns()))
			}
		}
		for _, warning := range summary.Warnings(reads) {
			l.warn("Warning: " + warning)
		}
	}
	for i := range snapshot.Document.Policies {
		p := &snapshot.Document.Policies[i]
		if name, ok := p.TableName(); ok && tablefile.Find(files, name) < 0 {
			missing = append(missing, p)
		}
	}
	return missing, nil
}

func missingTableText(p *policy.Policy) string {
	return fmt.Sprintf("policy %s reads the table %s, which has no file: add --table %[2]s=FILE", p, p.Table.Name)
}
