// Package expression evaluates CEL expressions for a request. Common expressions become native
// functions that read the request directly. The others run in the CEL interpreter, with a bounded
// cost.
package expression

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sluice-dev/sluice/internal/policy/pricelist"
	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// Input has the values that an expression can read. HTTP is nil if the request has descriptors
// only. Descriptor is nil if it has none. Only one goroutine at a time may evaluate expressions
// for an Input.
type Input struct {
	HTTP       *request.HTTP
	Descriptor *request.Descriptor

	// Budget bounds the work of all evaluations for one call. With nil, only each evaluation in the
	// interpreter has a bound.
	Budget *Budget

	// Readings chooses among several values of a parameter or a field. With nil, expressions read the first one.
	Readings *Readings

	// Response is nil until the request has ended. Only a cost can read it.
	Response *request.Response

	// Prices gives usage.price its value. An expression cannot keep the list, because policies share equal expressions.
	Prices *pricelist.List

	// PeriodStart is the value of period.start, or "" if it is unknown.
	PeriodStart string

	// Today is the value of period.today. It is known together with PeriodStart.
	Today string

	query canonical.Query // the last one from a descriptor

	table    *Table // of the last expression that read a row
	found    foundRow
	keepsRow bool
	zeros    []string // the columns that are read as 0 if they are empty

	failure  error   // why the value of the current evaluation is wrong, or nil
	tooEarly bool    // an expression has read the response before its arrival
	noBody   bool    // an expression has read a field of an unknown body
	issuer   string  // of the last expression that read a claim
	networks *[]byte // results of network() since the last Reuse; nil before the first Reuse
}

// fail makes the current evaluation return an error. The first error stays.
func (in *Input) fail(err error) {
	if in.failure == nil {
		in.failure = err
	}
}

// Reuse invalidates the texts that expressions returned for this Input, and uses their memory
// again. So a decision does not allocate memory for them. Without Reuse the texts stay valid, and
// the Input grows.
func (in *Input) Reuse() {
	if in.networks != nil {
		*in.networks = (*in.networks)[:0]
	}
}

// Reads lists which parts of an Input an expression reads. If one is missing, the expression does
// not apply. The zero value needs no part.
type Reads struct {
	// HTTP: it reads request.*, source.*, jwt or route.*.
	HTTP bool
	// Descriptor: it reads a descriptor.
	Descriptor bool
	// Entries are the descriptor's entries that it reads by name, sorted.
	Entries []string

	// JWT, Route, Response and Usage: it reads jwt, route.*, response.* or usage.*. Not every front end has them. The
	// expression applies without them too, and reads "" or 0.
	JWT, Route, Response, Usage bool

	// Identity: it reads source.principal or one of its parts. They are "" for a client without a verified certificate.
	Identity bool

	// JSON: it reads request.json. Without the body a field is "", and a condition that reads one is true.
	JSON bool

	// Row and Period: it reads row, or period.*. With Row, the other fields include what the key of the table reads.
	Row, Period bool
}

// AfterResponse reports whether the value is known only after the request has ended.
func (r Reads) AfterResponse() bool { return r.Response || r.Usage }

// Union returns the parts that r or another expression reads.
func (r Reads) Union(o Reads) Reads {
	return Reads{
		HTTP:       r.HTTP || o.HTTP,
		Descriptor: r.Descriptor || o.Descriptor,
		Entries:    sortedSet(slices.Concat(r.Entries, o.Entries)),
		JWT:        r.JWT || o.JWT,
		Identity:   r.Identity || o.Identity,
		Route:      r.Route || o.Route,
		Response:   r.Response || o.Response,
		Usage:      r.Usage || o.Usage,
		JSON:       r.JSON || o.JSON,
		Row:        r.Row || o.Row,
		Period:     r.Period || o.Period,
	}
}

// Error is an error in the source of an expression.
type Error struct {
	Line, Column int    // from 1; 0 without a position
	Message      string // the error, and a hint how to correct it
}

// Error returns "line:column: message".
func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Message
	}
	return fmt.Sprintf("%d:%d: %s", e.Line, e.Column, e.Message)
}

// Bool is a compiled condition. It is immutable and safe for concurrent use. Compile one with a
// Compiler.
type Bool struct {
	compiled[bool]
	requires []Requirement
}

// Requires returns necessary conditions for the expression to be true. An index over many
// expressions can skip those whose requirements are not met. Each Lookup appears at most once.
func (b *Bool) Requires() []Requirement { return b.requires }

// String is a compiled expression whose value is a text. It is immutable and safe for concurrent
// use. Compile one with a Compiler.
type String struct {
	compiled[string]
	form *keyForm
}

// Int is a compiled expression whose value is a number. It is immutable and safe for concurrent
// use. Compile one with a Compiler.
type Int struct {
	compiled[int64]
	numbers []number
	models  []string // see Models

	measuresWork bool
}

// Tokens returns the value as a cost. A negative value is 0. If the arithmetic overflows, the cost is the highest
// number, so that huge amounts never make a request cheap. For other errors the caller chooses the cost.
func (i *Int) Tokens(in *Input) (int64, error) {
	n, err := i.Eval(in)
	if errors.Is(err, ErrOverflow) {
		return math.MaxInt64, nil
	}
	return max(0, n), err
}

// BeforeResponse is Tokens for an Input without a response. Known is false if the expression fails, or if it reads the
// response for this request. Conditions are evaluated from left to right, and only as far as necessary.
func (i *Int) BeforeResponse(in *Input) (n int64, known bool) {
	in.tooEarly = false
	if n, err := i.Tokens(in); err == nil && !in.tooEarly {
		return n, true
	}
	return 0, false
}

// compiled is an expression in one of two forms.
type compiled[T any] struct {
	source  string
	reads   Reads
	onlyRow bool // all that it reads of a request is the key of its table
	lookups Lookups
	columns *table.Reads // nil unless it reads a row
	size    Size
	mistake *Error
	native  func(*Input) T          // reads the input directly; may be nil
	cel     func(*Input) (T, error) // CEL interpreter, if native is nil
}

// Eval returns the value for an input. It returns an error and the zero value if the expression
// has no value for this input, or costs too much. A missing part of the input is "", and no
// error.
func (c *compiled[T]) Eval(in *Input) (value T, err error) {
	if c.native != nil {
		value = c.native(in)
	} else {
		value, err = c.cel(in)
	}
	if in.failure != nil {
		var zero T
		value = zero
		err = in.failure
		in.failure = nil
	}
	return value, err
}

// Size returns what the expression needs from an enforcer.
func (c *compiled[T]) Size() Size { return c.size }

// Mistake describes a part of the expression that is valid but cannot do what it says, such as a literal that no request
// has. It returns nil if it knows none.
func (c *compiled[T]) Mistake() *Error { return c.mistake }

// Reads returns which parts of an input the expression reads.
func (c *compiled[T]) Reads() Reads { return c.reads }

// Lookups returns the values that the expression can read. Don't change the result.
func (c *compiled[T]) Lookups() Lookups { return c.lookups }

// Source returns the source of the expression.
func (c *compiled[T]) Source() string { return c.source }
