package expression

import (
	"slices"

	"github.com/google/cel-go/cel"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/types"
)

// Place is the part of an Input that has the value of a Lookup.
type Place uint8

// These are the places, with the variables of an expression.
const (
	Method          Place = iota + 1 // request.method
	Path                             // request.path
	Host                             // request.host
	SourceAddress                    // source.address
	Header                           // request.headers['x']
	Query                            // request.query['x']
	DescriptorEntry                  // descriptor['x']
	RawPath                          // request.rawPath
	Cookie                           // request.cookies['x']
	Claim                            // jwt['x']
	RouteName                        // route.name
	RouteNamespace                   // route.namespace
	RouteRule                        // route.rule

	// Only a cost can read the following places, up to UsageModel.

	ResponseStatus   // response.status
	ResponseHeader   // response.headers['x']
	ResponseTrailer  // response.trailers['x']
	UsageInput       // usage.input
	UsageCachedInput // usage.cachedInput
	UsageCacheWrite  // usage.cacheWrite
	UsageOutput      // usage.output
	UsageTotal       // usage.total
	UsagePrice       // usage.price
	UsageModel       // usage.model

	JSON        // request.json['x']
	Row         // row['x']
	PeriodStart // period.start

	SourcePrincipal      // source.principal
	SourceNamespace      // source.namespace
	SourceServiceAccount // source.serviceAccount

	PeriodToday // period.today

	lastPlace = PeriodToday
)

// variables lists the variables for error messages.
const variables = "request.method, request.path, request.rawPath, request.host, request.headers['x'], request.query['x'], " +
	"request.cookies['x'], request.json['x'], source.address, source.principal, source.namespace, source.serviceAccount, " +
	"jwt['x'], row['x'], route.name, route.namespace, route.rule and descriptor['x'], " +
	"and a cost also sees response.status, response.headers['x'], response.trailers['x'], " +
	"usage.input, usage.cachedInput, usage.cacheWrite, usage.output, usage.total, usage.price and usage.model"

// variableNames has the name of each place in CEL. Don't change it.
//
//nolint:gochecknoglobals // a constant table
var variableNames = [...]string{
	Method: "request.method", Path: "request.path", RawPath: "request.rawPath", Host: "request.host",
	Header: "request.headers", Query: "request.query", Cookie: "request.cookies", JSON: "request.json",
	SourceAddress: "source.address", DescriptorEntry: "descriptor", Claim: "jwt", Row: "row",
	PeriodStart: "period.start", PeriodToday: "period.today",
	SourcePrincipal: "source.principal", SourceNamespace: "source.namespace", SourceServiceAccount: "source.serviceAccount",
	RouteName: "route.name", RouteNamespace: "route.namespace", RouteRule: "route.rule",
	ResponseStatus: "response.status", ResponseHeader: "response.headers", ResponseTrailer: "response.trailers",
	UsageInput: "usage.input", UsageCachedInput: "usage.cachedInput", UsageCacheWrite: "usage.cacheWrite",
	UsageOutput: "usage.output", UsageTotal: "usage.total", UsagePrice: "usage.price", UsageModel: "usage.model",
}

// placeOf returns the place of a variable, or 0.
func placeOf(variable string) Place { return Place(max(0, slices.Index(variableNames[:], variable))) }

// named reports whether the values of a place have names.
func (p Place) named() bool {
	return p == Query || p == DescriptorEntry || p == Cookie || p == Claim || p == JSON || p == Row || p.hasHeaders()
}

func (p Place) isDate() bool { return p == PeriodStart || p == PeriodToday }

func (p Place) hasHeaders() bool { return p == Header || p == ResponseHeader || p == ResponseTrailer }

// IsIdentity reports whether a place is the client's verified identity, or a part of it.
func (p Place) IsIdentity() bool { return p >= SourcePrincipal && p <= SourceServiceAccount }

// numeric reports whether the value of a place is a number. All others are texts.
func (p Place) numeric() bool { return p == ResponseStatus || p >= UsageInput && p <= UsagePrice }

// inResponse reports whether a place has its value only after the request has ended.
func (p Place) inResponse() bool { return p >= ResponseStatus && p <= UsageModel }

// declareVariables returns the declarations of all variables for CEL.
func declareVariables() (all []cel.EnvOption) {
	for p := Method; p <= lastPlace; p++ {
		t := cel.StringType
		if p.named() {
			t = cel.MapType(cel.StringType, cel.StringType)
		} else if p.numeric() {
			t = cel.IntType
		}
		all = append(all, cel.Variable(variableNames[p], t))
	}
	return all
}

// placeIn returns the place that an identifier of a checked expression reads, or 0. The variable of a macro may be
// called jwt or row too, as in list.exists(jwt, …), but it is never a map.
func placeIn(tree *ast.AST, identifier ast.Expr) Place {
	p := placeOf(identifier.AsIdent())
	if (p == Claim || p == Row) && tree.GetType(identifier.ID()).Kind() != types.MapKind {
		return 0
	}
	return p
}
