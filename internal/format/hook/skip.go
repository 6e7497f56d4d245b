package hook

import (
	"encoding/json"

	"github.com/google/cel-go/common"
	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/parser"
	"google.golang.org/protobuf/encoding/protojson"
)

// skippedIf returns a filter that Envoy leaves out for the requests that meet a condition in CEL.
func skippedIf(condition string, filter fields) fields {
	extension := func(name, kind string) fields {
		return fields{"name": name, "typed_config": fields{"@type": typePrefix + kind}}
	}
	match := extension("condition", "xds.type.matcher.v3.CelMatcher")
	match["typed_config"].(fields)["expr_match"] = fields{"cel_expr_parsed": fields{"expr": syntaxTree(condition)}}
	matcher := fields{
		"predicate": fields{"single_predicate": fields{
			"input":        extension("attributes", "xds.type.matcher.v3.HttpAttributesCelMatchInput"),
			"custom_match": match,
		}},
		"on_match": fields{"action": extension("skip", "envoy.extensions.filters.common.matcher.action.v3.SkipFilter")},
	}
	return fields{
		"name": filter["name"],
		"typed_config": fields{
			"@type":            typePrefix + "envoy.extensions.common.matching.v3.ExtensionWithMatcher",
			"extension_config": filter,
			"xds_matcher":      fields{"matcher_list": fields{"matchers": list{matcher}}},
		},
	}
}

// syntaxTree parses an expression, because Envoy's matcher takes no source text. No step can fail for the conditions of this
// package, in which only the names of Kubernetes objects vary.
func syntaxTree(source string) (tree fields) {
	p, _ := parser.NewParser(parser.Macros(parser.HasMacro))
	parsed, _ := p.Parse(common.NewTextSource(source))
	message, _ := ast.ExprToProto(parsed.Expr())
	text, _ := protojson.Marshal(message)
	_ = json.Unmarshal(text, &tree)
	return tree
}
