package expression

import (
	"slices"
	"strconv"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/overloads"

	"github.com/sluice-dev/sluice/enforcer/request"
	"github.com/sluice-dev/sluice/internal/table"
)

// numbersOf returns the texts that an expression converts to numbers.
func numbersOf(root ast.Expr) (numbers Lookups) {
	collect := ast.NewExprVisitor(func(e ast.Expr) {
		if l, ok := lookupOf(e); ok && !l.From.inResponse() {
			numbers = append(numbers, l)
		}
	})
	conversions := []string{overloads.TypeConvertInt, overloads.TypeConvertUint, overloads.TypeConvertDouble}
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if e.Kind() == ast.CallKind && slices.Contains(conversions, e.AsCall().FunctionName()) {
			ast.PreOrderVisit(e, collect)
		}
	}))
	return NewLookups(numbers)
}

// Unreadable returns the client's value because of which a cost fails, or will fail when the response has come. An
// application may well understand such a value, as some read "50.0" as an integer. A missing value is not unreadable.
func (i *Int) Unreadable(in *Input) (_ Lookup, found bool) {
	suspect, found := i.suspect(in)
	if !found {
		return Lookup{}, false
	}
	const success = 200
	before := in.Response
	in.Response = &request.Response{Status: success}
	_, err := i.Tokens(in)
	in.Response = before
	return suspect, err != nil
}

// suspect returns the value to blame if the cost fails.
func (i *Int) suspect(in *Input) (_ Lookup, found bool) {
	explained := false
	for _, l := range i.numbers {
		text := l.in(in).Get(in)
		in.failure = nil // of this read; the evaluation reports it again
		parse := parseInt
		if l.From == Row {
			parse = table.ParseWhole
		}
		if _, ok := parse(text); ok {
			continue
		}
		if text != "" && l.From.fromClient() {
			return l, true
		}
		explained = true
	}
	// A field of the body can also be a missing key of a map, or a divisor of 0.
	for _, l := range i.lookups {
		if !explained && !i.reads.AfterResponse() && l.From == JSON && l.Get(in) != "" {
			return l, true
		}
	}
	return Lookup{}, false
}

// NotPositive returns a number of the client that is 0 or less. Negative means that it makes the whole cost negative.
func (i *Int) NotPositive(in *Input) (value Lookup, negative, found bool) {
	for _, l := range i.numbers {
		if !l.From.fromClient() {
			continue
		}
		n, err := strconv.ParseInt(l.Get(in), 10, 64)
		in.failure = nil
		if err == nil && n <= 0 {
			cost, _ := i.Eval(in)
			return l, n < 0 && cost < 0, true
		}
	}
	return Lookup{}, false, false
}

// fromClient reports whether a client chooses the values of a place freely.
func (p Place) fromClient() bool { return p == Header || p == Query || p == Cookie || p == JSON }
