package expression

import (
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"
)

// readsOf returns the parts of an Input that a checked expression reads. It rejects uses of a map
// variable other than access to one name, for example a loop over all headers.
func readsOf(tree *ast.AST, isCost bool) (Reads, error) {
	var reads Reads
	root := ast.NavigateAST(tree)
	for _, e := range ast.MatchDescendants(root, ast.KindMatcher(ast.IdentKind)) {
		place := placeIn(tree, e)
		if place.inResponse() && !isCost {
			return Reads{}, errorAt(tree, e, "%s is known only after the request, so only a cost can read it: "+
				"write a cost such as \"response.status == 401 ? 1 : 0\" or \"usage.output\"", e.AsIdent())
		}
		if place.isDate() && !isCost {
			return Reads{}, errorAt(tree, e, "only rate.from.requests can read %s: move the comparison there", e.AsIdent())
		}
		reads.add(place)
		if !place.named() {
			continue
		}
		entry, err := checkUse(tree, e)
		if err != nil {
			return Reads{}, err
		}
		if entry != "" {
			reads.Entries = append(reads.Entries, entry)
		}
	}
	reads.Entries = sortedSet(reads.Entries)
	return reads, nil
}

func (r *Reads) add(p Place) {
	switch p {
	case 0:
	case DescriptorEntry:
		r.Descriptor = true
	case Claim:
		r.HTTP = true
		r.JWT = true
	case JSON:
		r.HTTP = true
		r.JSON = true
	case SourcePrincipal, SourceNamespace, SourceServiceAccount:
		r.HTTP = true
		r.Identity = true
	case Row:
		r.Row = true
	case PeriodStart, PeriodToday:
		r.Period = true
	case RouteName, RouteNamespace, RouteRule:
		r.HTTP = true
		r.Route = true
	case ResponseStatus, ResponseHeader, ResponseTrailer:
		r.Response = true
	case UsageInput, UsageCachedInput, UsageCacheWrite, UsageOutput, UsageTotal, UsagePrice, UsageModel:
		r.Usage = true
	default:
		r.HTTP = true
	}
}

// checkUse checks one use of a map variable. It returns the name of the descriptor entry that the
// expression needs, or "".
func checkUse(tree *ast.AST, variable ast.NavigableExpr) (entry string, err error) {
	name := variable.AsIdent()
	place := placeOf(name)
	key, use := useOf(variable)
	switch {
	case use == listed:
		return "", errorAt(tree, variable, "%s is not a value of its own: write %s['name']", name, name)
	case use == tested:
		return "", errorAt(tree, variable, "has() does not tell what is absent from what is empty: write '%s' in %s", key, name)
	case place != DescriptorEntry && use == gathered:
		return "", errorAt(tree, variable, "%s has one value for each name: write %s['name']", name, name)
	case place == DescriptorEntry && use == gathered && key == "":
		return "", errorAt(tree, variable, "the entries of a descriptor are named by a literal: write descriptor.values('name')")
	case place == DescriptorEntry && use == indexed && key == "":
		return "", errorAt(tree, variable, "the entry of a descriptor is named by a literal: write descriptor['name']")
	case place == JSON && key == "":
		return "", errorAt(tree, variable, "a field of the body is named by a literal: write request.json['model'] or request.json['params.name']")
	case place.hasHeaders() && key != strings.ToLower(key):
		return "", errorAt(tree, variable, "header names are lower case: write '%s'", strings.ToLower(key))
	case place == DescriptorEntry && (use == indexed || use == gathered):
		return key, nil
	}
	return "", nil
}

// use is a way to use a map variable.
type use uint8

const (
	listed   use = iota // any other way, which is not allowed
	indexed             // variable['name'], variable.name
	gathered            // variable.values('name'), variable.query('name', 'parameter')
	asked               // 'name' in variable
	tested              // has(variable.name)
	searched            // variable.keys(), variable.anyCase('name')
)

// useOf returns the way in which a map variable is used, and the name. The name is "" if it is
// not a literal.
func useOf(variable ast.NavigableExpr) (key string, how use) {
	parent, ok := variable.Parent()
	if !ok {
		return "", listed
	}
	switch parent.Kind() {
	case ast.SelectKind:
		if parent.AsSelect().IsTestOnly() {
			return parent.AsSelect().FieldName(), tested
		}
		return parent.AsSelect().FieldName(), indexed
	case ast.CallKind:
		call := parent.AsCall()
		args := call.Args()
		switch {
		case (call.FunctionName() == valuesFunction || call.FunctionName() == queryFunction) && call.Target().ID() == variable.ID():
			key, _ = literalString(args[0])
			return key, gathered
		case (call.FunctionName() == keysFunction || call.FunctionName() == anyCaseFunction) && call.Target().ID() == variable.ID():
			return "", searched
		case call.FunctionName() == operators.Index && args[0].ID() == variable.ID():
			key, _ = literalString(args[1])
			return key, indexed
		case call.FunctionName() == operators.In && args[1].ID() == variable.ID():
			key, _ = literalString(args[0])
			return key, asked
		}
	}
	return "", listed
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}
