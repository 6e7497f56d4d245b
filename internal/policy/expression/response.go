package expression

import (
	"errors"
	"math"
	"strings"

	"github.com/google/cel-go/common/ast"

	"github.com/sluice-dev/sluice/internal/request"
)

var errNoPrices = errors.New("usage.price needs a price list")

// stringHeaderBytes is the memory of a string in a list, without its text.
const stringHeaderBytes = 16

// Models returns the texts in a cost that reads usage.model. Among them are all models for which it lists a price. Don't
// change the result.
func (i *Int) Models() []string { return i.models }

// MeasuresWork reports whether a cost takes an amount from the response, such as the usage or a number in a header. Other
// costs from the response only tell outcomes apart, as one for failed logins does.
func (i *Int) MeasuresWork() bool { return i.measuresWork }

// textsIn returns the distinct string literals of an expression.
func textsIn(root ast.Expr) (all []string) {
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if text, ok := literalString(e); ok {
			all = append(all, text)
		}
	}))
	return sortedSet(all)
}

// convertsResponse reports whether an expression converts a header or a trailer of the response to a number.
func convertsResponse(root ast.Expr) (found bool) {
	search := ast.NewExprVisitor(func(e ast.Expr) {
		l, _ := lookupOf(e)
		found = found || l.From == ResponseHeader || l.From == ResponseTrailer && l.Name != "grpc-status"
	})
	ast.PreOrderVisit(root, ast.NewExprVisitor(func(e ast.Expr) {
		if isConversion(e) {
			ast.PreOrderVisit(e, search)
		}
	}))
	return found
}

// ofResponse returns a text of the response. Without a response it is "".
func (l Lookup) ofResponse(in *Input) string {
	r := in.Response
	if r == nil {
		in.tooEarly = true
		return ""
	}
	switch l.From {
	case ResponseHeader:
		return request.Find(r.Headers, l.Name)
	case ResponseTrailer:
		value := request.Find(r.Trailers, l.Name)
		if value == "" && strings.HasPrefix(l.Name, "grpc-") { // a gRPC response without messages has its trailers in the headers
			return request.Find(r.Headers, l.Name)
		}
		return value
	case UsageModel:
		return r.Usage.Model
	}
	return ""
}

// number returns the value of a numeric place. Without a response it is 0.
func (p Place) number(in *Input) int64 {
	if in.Response == nil {
		in.tooEarly = true
		return 0
	}
	switch u := &in.Response.Usage; p {
	case ResponseStatus:
		return int64(in.Response.Status)
	case UsageInput:
		return u.Input
	case UsageCachedInput:
		return u.CachedInput
	case UsageCacheWrite:
		return u.CacheWrite
	case UsageOutput:
		return u.Output
	case UsagePrice:
		if in.Prices == nil {
			in.fail(errNoPrices)
			return 0
		}
		return in.Prices.Cost(in.Response)
	default:
		var total int64
		for _, n := range [...]int64{u.Input, u.CachedInput, u.CacheWrite, u.Output} {
			total += min(max(0, n), math.MaxInt64-total)
		}
		return total - u.Overlap
	}
}
