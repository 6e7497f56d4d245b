package plugin

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/sluice-dev/sluice/internal/format/tablefile"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/plugin/internal/tableload"
)

// LoadTable replaces the rows of a table in a pool's database by those of a file. It needs no cluster.
type LoadTable struct {
	// Table is [NAMESPACE/]NAME. The default namespace is Options.Namespace, or that of the kubeconfig's context.
	Table string

	File      string // with CSV or JSON lines; "-" is Options.In
	KeyColumn string // the default is "key", or else the first column
	Force     bool   // allows a file that looks like a failed export, see tableload.Options

	// PostgresURL is a connection string of libpq. Its environment variables, such as PGHOST, supply what it lacks.
	PostgresURL string
}

func (c LoadTable) run(ctx context.Context, o *Options) error {
	name, err := c.name(o)
	if err != nil {
		return err
	}
	line := &progressLine{what: "the file", out: o.Err, now: time.Now}
	options := tableload.Options{
		URL: c.PostgresURL, Namespace: name.Namespace, Table: name.Name, Path: c.File, Stdin: o.In, KeyColumn: c.KeyColumn, Force: c.Force,
		Note: func(text string) { line.erase(); o.note(text) },
	}
	if o.ErrTerminal {
		options.Progress = line.report
	}
	r, err := tableload.Load(ctx, options)
	line.erase()
	if err != nil {
		return err
	}
	if o.Output == outputJSON {
		return o.writeJSON(r)
	}
	_, err = fmt.Fprintf(o.Out, "Loaded %s into table %s: %d added, %d changed, %d deleted.\n", counted(r.Rows, "row"), name, r.Added, r.Changed, r.Deleted)
	return err
}

// name returns the table with its namespace.
func (c LoadTable) name(o *Options) (table.Name, error) {
	name, err := tablefile.ParseName(c.Table)
	switch {
	case err != nil:
		return name, err
	case name.Namespace != "" && o.Namespace != "" && name.Namespace != o.Namespace:
		return name, fmt.Errorf("table %s is not in the namespace of -n %s: remove one of the namespaces", name, o.Namespace)
	}
	name.Namespace = cmp.Or(name.Namespace, o.Namespace)
	if name.Namespace == "" {
		if name.Namespace, _, err = o.kubeconfig().Namespace(); err != nil {
			if o.Context != "" {
				return name, fmt.Errorf("cannot find the namespace of --context %q: correct the context, or write NAMESPACE/%s: %w", o.Context, name.Name, err)
			}
			return name, fmt.Errorf("no kubeconfig says which namespace has the table: write NAMESPACE/%s", name.Name)
		}
	}
	return name, nil
}
