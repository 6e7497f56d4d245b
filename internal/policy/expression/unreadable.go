package expression

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/overloads"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/request"
)

// number is a text that a cost converts.
type number struct {
	Lookup
	parameter string // within the entry of a descriptor, see queryFunction; usually ""
	anyCase   bool   // see anyCaseFunction
	unsigned  bool   // uint() converts it
}

func (n number) get(in *Input) (text string) {
	switch {
	case n.parameter != "":
		text = entryParameter{n.Name, n.parameter}.get(in)
	case n.anyCase:
		text = anyCaseValue(in, n.Name)
	default:
		text = n.in(in).Get(in)
	}
	in.failure = nil // of this read; an evaluation reports it again
	return text
}

// isFromClient reports whether a client chooses the text freely.
func (n number) isFromClient() bool {
	return n.From == Header || n.From == Cookie || n.From.hasReadings() || n.parameter != ""
}

// numbersOf returns the texts that an expression converts to numbers.
func numbersOf(root ast.Expr) (numbers []number) {
	collect := ast.NewExprVisitor(func(e ast.Expr) {
		if l, ok := lookupOf(e); ok && !l.From.inResponse() {
			numbers = append(numbers, number{Lookup: l})
		} else if p, ok := entryParameterOf(e); ok {
			numbers = append(numbers, number{Lookup: Lookup{From: DescriptorEntry, Name: p.entry}, parameter: p.name})
		} else if name, ok := anyCaseOf(e); ok {
			numbers = append(numbers, number{Lookup: Lookup{From: Query, Name: name}, anyCase: true})
		}
	})
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if isConversion(e) {
			first := len(numbers)
			ast.PreOrderVisit(e, collect)
			for i := first; i < len(numbers); i++ {
				numbers[i].unsigned = e.AsCall().FunctionName() == overloads.TypeConvertUint
			}
		}
	}))
	return slices.Compact(numbers)
}

// isConversion reports whether an expression converts its argument to a number.
func isConversion(e ast.Expr) bool {
	conversions := []string{overloads.TypeConvertInt, overloads.TypeConvertUint, overloads.TypeConvertDouble}
	return e.Kind() == ast.CallKind && slices.Contains(conversions, e.AsCall().FunctionName())
}

// Unreadable returns the client's value because of which a cost fails, or will fail when the response has come. An
// application may well understand such a value, as some read "5e1" as an integer. A missing value is not unreadable.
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
	explained := in.Readings != nil && in.Readings.OverlooksField()
	for _, l := range i.numbers {
		text := l.get(in)
		parse := parseInt
		if l.From == Row {
			parse = table.ParseWhole
		}
		if n, ok := parse(text); ok && (n >= 0 || !l.unsigned) {
			continue
		}
		if text != "" && l.isFromClient() {
			return l.Lookup, true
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
		if !l.isFromClient() {
			continue
		}
		switch n, err := strconv.ParseFloat(strings.TrimSpace(l.get(in)), 64); {
		case err != nil:
		case n < 0:
			cost, _ := i.Eval(in)
			return l.Lookup, cost < 0, true
		case n == 0:
			value = l.Lookup
			found = true
		}
	}
	return value, false, found
}

// CanBeInvalid reports whether Unreadable or NotPositive can ever find a value.
func (i *Int) CanBeInvalid() bool {
	return i.reads.JSON || slices.ContainsFunc(i.numbers, number.isFromClient)
}
