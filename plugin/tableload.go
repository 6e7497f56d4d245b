package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/sluice-dev/sluice/enforcer/tableload"
	"github.com/sluice-dev/sluice/internal/table"
	"github.com/sluice-dev/sluice/internal/table/tablefile"
)

// LoadTable replaces the rows of a table in a pool's database by those of a file. It needs no cluster.
type LoadTable struct {
	// Table is [NAMESPACE/]NAME. The default namespace is Options.Namespace, or that of the kubeconfig's context.
	Table string

	File      string // with CSV or JSON lines; "-" is Options.In
	KeyColumn string // the default is "key", or else the first column
	Force     bool   // allows deleting more than half of the rows

	// PostgresURL is a connection string of libpq. Its environment variables, such as PGHOST, supply what it lacks.
	PostgresURL string
}

func (c LoadTable) run(ctx context.Context, o *Options) error {
	name, err := c.name(o)
	if err != nil {
		return err
	}
	if c.PostgresURL+os.Getenv("PGHOST")+os.Getenv("PGDATABASE")+os.Getenv("PGSERVICE") == "" {
		return errors.New("name the database of the pool: add --postgres-url, or set PGHOST, PGDATABASE, PGUSER and PGPASSWORD")
	}
	file := &progressReader{from: o.In, line: progressLine{what: "the file", out: io.Discard, now: time.Now}}
	if o.ErrTerminal {
		file.line.out = o.Err
	}
	fileName := "standard input"
	if c.File != "-" || o.In == nil {
		opened, err := os.Open(c.File)
		if err != nil {
			return err
		}
		defer func() { _ = opened.Close() }() // it was only read
		if info, err := opened.Stat(); err == nil {
			file.size = info.Size()
		}
		file.from, fileName = opened, c.File
	}
	r, err := tableload.Load(ctx, tableload.Options{
		URL: c.PostgresURL, Namespace: name.Namespace, Table: name.Name, File: file, FileName: fileName, KeyColumn: c.KeyColumn, Force: c.Force,
		Note: func(line string) { file.line.erase(); o.note(line) },
	})
	if file.line.erase(); err != nil {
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
	if name.Namespace = cmp.Or(name.Namespace, o.Namespace); name.Namespace == "" {
		if name.Namespace, _, err = o.kubeconfig().Namespace(); err != nil {
			return name, fmt.Errorf("no kubeconfig says which namespace has the table: write NAMESPACE/%s", name.Name)
		}
	}
	return name, nil
}

// progressReader shows how much of a file has been read.
type progressReader struct {
	from       io.Reader
	read, size int64 // bytes; the size of a pipe is 0
	line       progressLine
}

func (p *progressReader) Read(into []byte) (int, error) {
	n, err := p.from.Read(into)
	p.read += int64(n)
	p.line.report(p.read, p.size)
	return n, err
}
