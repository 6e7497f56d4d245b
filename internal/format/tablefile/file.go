package tablefile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/table"
)

// File is the value of a flag --table.
type File struct {
	Table table.Name // without a namespace, the file serves the table of that name in each namespace
	Key   string     // as for Read
	Path  string
}

// validName has the rules of namespaces and of spec.table.name.
var validName = regexp.MustCompile(`^(?:([a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?)/)?([a-z0-9](?:[-a-z0-9_]{0,61}[a-z0-9])?)$`)

// ParseName parses [NAMESPACE/]NAME.
func ParseName(text string) (table.Name, error) {
	parts := validName.FindStringSubmatch(text)
	if parts == nil {
		return table.Name{}, errors.New("write the table as NAME or NAMESPACE/NAME, in lower case and as in spec.table.name")
	}
	return table.Name{Namespace: parts[1], Name: parts[2]}, nil
}

// ParseFlags parses values of --table: [NAMESPACE/]NAME[:KEY_COLUMN]=FILE.
func ParseFlags(values []string) ([]File, error) {
	files, err := ParseFiles(values)
	if err != nil {
		return nil, fmt.Errorf("--table %w", err)
	}
	return files, nil
}

// ParseFiles is ParseFlags for values from elsewhere. Its errors do not name the flag.
func ParseFiles(values []string) (files []File, _ error) {
	for _, value := range values {
		name, path, _ := strings.Cut(value, "=")
		name, key, _ := strings.Cut(name, ":")
		parsed, err := ParseName(name)
		switch {
		case path == "":
			return nil, fmt.Errorf("%q: write NAME=FILE, such as customers=customers.csv", value)
		case err != nil:
			return nil, fmt.Errorf("%q: %w", value, err)
		case slices.ContainsFunc(files, func(f File) bool { return f.Table == parsed }):
			return nil, fmt.Errorf("%s is given twice: put all its rows into one file", name)
		}
		files = append(files, File{Table: parsed, Key: key, Path: path})
	}
	return files, nil
}

// Find returns the index of the file that serves a table, or -1. A file with the table's namespace comes first.
func Find(files []File, name table.Name) int {
	if i := slices.IndexFunc(files, func(f File) bool { return f.Table == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(files, func(f File) bool { return f.Table == table.Name{Name: name.Name} })
}

// Flag returns the beginning of the flag, for messages.
func (f File) Flag() string { return "--table " + f.Name() }

// Name returns the name of the table, as the user has written it.
func (f File) Name() string { return strings.TrimPrefix(f.Table.String(), "/") }

// Load reads the file.
func (f File) Load(ctx context.Context) (*table.Table, Summary, error) {
	file, err := os.Open(f.Path)
	if err != nil {
		return nil, Summary{}, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return f.Parse(ctx, file, math.MaxInt64)
}

// ErrTooLarge is the error of Parse for rows that need more than the given bytes.
var ErrTooLarge = errors.New("the rows need more memory than their budget")

// Parse is Load for the content of the file. It stops as soon as the rows need more than some bytes.
func (f File) Parse(ctx context.Context, content io.Reader, maxBytes int64) (*table.Table, Summary, error) {
	editor := table.New()
	summary, err := Read(ctx, f.Path, content, f.Key, func(key string, fields []table.Field) error {
		if editor.Bytes() > maxBytes {
			return ErrTooLarge
		}
		return editor.Put(key, fields)
	})
	if err != nil {
		return nil, Summary{}, err
	}
	rows := editor.Table()
	if rows.Bytes() > maxBytes {
		return nil, Summary{}, fmt.Errorf("%s: %w", f.Path, ErrTooLarge)
	}
	return rows, summary, nil
}
