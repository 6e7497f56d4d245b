package expression

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/types"
	"github.com/google/cel-go/common/types/ref"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
)

// ErrNoTable is the error of an expression that reads a row while its table is missing.
var ErrNoTable = errors.New("the table is not loaded")

// Table says which row an expression reads as row['column'].
type Table struct {
	Key  *String
	Rows *table.Current
}

// foundRow is the row of one request. All its expressions see the same version of it.
type foundRow struct {
	table      *Table // nil: there was no search yet
	descriptor *request.Descriptor
	row        table.Row
	err        error
}

// KeepRow makes the expressions of one request share the search for its row. Call it again for the next request.
func (in *Input) KeepRow() {
	in.keepsRow = true
	in.found.table = nil
}

// SetRow makes the expressions of an input without a request read a row.
func (in *Input) SetRow(t *Table, row table.Row) {
	in.keepsRow = true
	in.found = foundRow{table: t, row: row}
}

// Found reports whether a table has the row of an input.
func (in *Input) Found(t *Table) bool { return in.rowOf(t).row != table.Row{} }

// Lacks reports whether the expressions of an input find a table missing.
func (in *Input) Lacks(t *Table) bool { return errors.Is(in.rowOf(t).err, ErrNoTable) }

func (in *Input) rowOf(t *Table) *foundRow {
	f := &in.found
	if in.keepsRow && f.table == t && f.descriptor == in.Descriptor {
		return f
	}
	*f = foundRow{table: t, descriptor: in.Descriptor, err: ErrNoTable}
	if rows := t.Rows.Load(); rows != nil {
		earlier := in.failure // of the expression that reads the row
		in.failure = nil
		var key string
		choices := in.Readings.Choices()
		key, f.err = t.Key.Eval(in)
		if in.Readings.Choices() != choices { // each reading has its own row
			f.table = nil
		}
		if len(key) <= table.MaxKeyBytes {
			f.row, _ = rows.Find(key)
		}
		in.failure = earlier
	}
	return f
}

// column returns a value of the row that the current expression reads.
func (in *Input) column(name string) string {
	if in.table == nil {
		return ""
	}
	f := in.rowOf(in.table)
	if f.err != nil {
		in.fail(f.err)
	}
	value := f.row.Get(name)
	if value == "" && slices.Contains(in.zeros, name) {
		return "0"
	}
	return value
}

// EvalEmptyAsZero is like Eval, but a column that the expression converts to a number counts as 0 if it is empty. An expression
// that handles empty columns by itself keeps its meaning.
func (e *Int) EvalEmptyAsZero(in *Input) (int64, error) {
	n, err := e.Eval(in)
	if err == nil {
		return n, nil
	}
	return e.evalWithZeros(in)
}

func (e *Int) evalWithZeros(in *Input) (int64, error) {
	in.zeros = e.Columns().Numbers
	defer func() { in.zeros = nil }()
	return e.Eval(in)
}

// selectTable makes the expression read the rows of a table. It then also reads what the table's key does.
func (c *compiled[T]) selectTable(t *Table) {
	c.onlyRow = !c.reads.HTTP && !c.reads.Descriptor
	c.reads = c.reads.Union(t.Key.reads)
	c.lookups = NewLookups(slices.Concat(c.lookups, t.Key.lookups))
	c.size.Cost.Add(t.Key.size.Cost)
	c.size.Typical += t.Key.size.Typical
	c.before(func(in *Input) { in.table = t })
}

// ReadsRequest reports whether the expression reads a request itself, and not only through the key of its table.
func (c *compiled[T]) ReadsRequest() bool { return !c.onlyRow && (c.reads.HTTP || c.reads.Descriptor) }

// sha256Function is sha256(text). It returns the hash in lower-case hexadecimal, so that a table need not store API keys.
const sha256Function = "sha256"

func declareSHA256() cel.EnvOption {
	return cel.Function(sha256Function, cel.Overload("sha256_string", []*cel.Type{cel.StringType}, cel.StringType,
		cel.UnaryBinding(func(value ref.Val) ref.Val {
			text, _ := value.(types.String)
			return types.String(hashOf(string(text)))
		}),
	))
}

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	var digits [2 * sha256.Size]byte
	hex.Encode(digits[:], sum[:])
	return string(digits[:])
}
