package expression

import (
	"errors"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
	"github.com/google/cel-go/common/types"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

var errNoPeriod = errors.New("period.start is unknown here")

// Lookup is a value that can be read from an Input directly. It is comparable.
type Lookup struct {
	From Place
	Name string // of the header, query parameter, cookie, claim or descriptor entry

	// Issuer selects the token of a Claim, as in request.Claims. Only a Requirement has it.
	Issuer string
}

// Get returns the text in an input. If it is missing, it returns "".
func (l Lookup) Get(in *Input) string {
	if l.From == DescriptorEntry {
		if in.Descriptor == nil {
			return ""
		}
		value, _ := in.Descriptor.Get(l.Name)
		return value
	}
	switch {
	case l.From.inResponse():
		return l.ofResponse(in)
	case l.From == Row:
		return in.column(l.Name)
	case l.From.isDate():
		if in.PeriodStart == "" {
			in.fail(errNoPeriod)
		}
		if l.From == PeriodToday {
			return in.Today
		}
		return in.PeriodStart
	case in.HTTP == nil:
		return ""
	}
	switch l.From {
	case Method:
		return in.method()
	case Path:
		return in.HTTP.Path
	case RawPath:
		return in.HTTP.RawPath
	case Host:
		return in.HTTP.Host
	case SourceAddress:
		return in.HTTP.Source
	case SourcePrincipal:
		return string(in.HTTP.Principal)
	case SourceNamespace:
		namespace, _ := in.HTTP.Principal.Workload()
		return namespace
	case SourceServiceAccount:
		_, account := in.HTTP.Principal.Workload()
		return account
	case Header:
		return header(in.HTTP, l.Name)
	case Query, JSON:
		return in.parameter(l, true)
	case Cookie:
		return in.cookie(l.Name)
	case Claim:
		if in.HTTP.JWT != nil {
			return in.HTTP.JWT.Claim(l.Issuer, l.Name)
		}
	case RouteName, RouteNamespace, RouteRule:
		return l.ofRoute(in.HTTP.Route)
	}
	return ""
}

const authorizationHeader = "authorization"

func header(h *request.HTTP, name string) string {
	value := request.Find(h.Headers, name)
	if name == authorizationHeader {
		return canonical.Authorization(value)
	}
	return value
}

func (l Lookup) ofRoute(r *request.Route) string {
	switch {
	case r == nil:
		return ""
	case l.From == RouteName:
		return r.Name
	case l.From == RouteNamespace:
		return r.Namespace
	}
	return r.Rule
}

// in returns the look-up for the expression that is being evaluated for an input.
func (l Lookup) in(in *Input) Lookup {
	l.Issuer = in.issuer
	return l
}

// Present reports whether an input has the value. An entry of a descriptor may be present and "".
// Any other value is missing if it is "".
func (l Lookup) Present(in *Input) bool {
	if l.From.hasReadings() && in.HTTP != nil {
		return in.parameter(l, false) != ""
	}
	if l.From != DescriptorEntry {
		return l.Get(in) != ""
	}
	if in.Descriptor == nil {
		return false
	}
	_, found := in.Descriptor.Get(l.Name)
	return found
}

// reader returns Get without its switch, for the most common places.
func (l Lookup) reader() func(*Input) string {
	switch l.From {
	case DescriptorEntry:
		return func(in *Input) string {
			if in.Descriptor == nil {
				return ""
			}
			value, _ := in.Descriptor.Get(l.Name)
			return value
		}
	case Header:
		return func(in *Input) string {
			if in.HTTP == nil {
				return ""
			}
			return header(in.HTTP, l.Name)
		}
	case Path:
		return func(in *Input) string {
			if in.HTTP == nil {
				return ""
			}
			return in.HTTP.Path
		}
	case Row:
		return func(in *Input) string { return in.column(l.Name) }
	case Claim:
		return func(in *Input) string {
			if text := l.in(in).Get(in); in.spendOn(len(text)) { // the text of a list is built for each read
				return text
			}
			return ""
		}
	}
	return l.Get
}

// lookupOf returns the Lookup of a text that an expression consists of, if any.
func lookupOf(e ast.Expr) (Lookup, bool) {
	if e.Kind() == ast.IdentKind {
		place := placeOf(e.AsIdent())
		return Lookup{From: place}, place != 0 && !place.named() && !place.numeric()
	}
	operand, name, ok := member(e)
	if !ok {
		return Lookup{}, false
	}
	place := placeOf(operand)
	return Lookup{From: place, Name: name}, place.named()
}

// member returns the variable and the name of variable['name'] or variable.name.
func member(e ast.Expr) (variable, name string, ok bool) {
	switch e.Kind() {
	case ast.SelectKind:
		s := e.AsSelect()
		if s.Operand().Kind() == ast.IdentKind && !s.IsTestOnly() {
			return s.Operand().AsIdent(), s.FieldName(), true
		}
	case ast.CallKind:
		c := e.AsCall()
		if c.FunctionName() == operators.Index && c.Args()[0].Kind() == ast.IdentKind {
			name, ok := literalString(c.Args()[1])
			return c.Args()[0].AsIdent(), name, ok
		}
	}
	return "", "", false
}

func literalString(e ast.Expr) (string, bool) {
	if e.Kind() != ast.LiteralKind {
		return "", false
	}
	s, ok := e.AsLiteral().(types.String)
	return string(s), ok
}

func literalInt(e ast.Expr) (int64, bool) {
	if e.Kind() != ast.LiteralKind {
		return 0, false
	}
	n, ok := e.AsLiteral().(types.Int)
	return int64(n), ok
}

// literals returns the elements of a list that has only literals of one type.
func literals[T any](e ast.Expr, literal func(ast.Expr) (T, bool)) ([]T, bool) {
	if e.Kind() != ast.ListKind {
		return nil, false
	}
	var all []T
	for _, element := range e.AsList().Elements() {
		s, ok := literal(element)
		if !ok {
			return nil, false
		}
		all = append(all, s)
	}
	return all, true
}
