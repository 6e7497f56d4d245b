package changes

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/google/cel-go/cel"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// checkKey reports a change after which a client may have another key. Only requests could show whether it really does.
func (r *report) checkKey(old, next *limit) {
	readsRow := func(part *expression.String) bool { return part.Reads().Row }
	switch {
	case !slices.EqualFunc(old.Key, next.Key, sameExpression):
		r.add(reset, "key changes to "+keyText(next.Key), "A client starts at 0 if its key gets another value. Keep key: "+keyText(old.Key))
	case !slices.ContainsFunc(old.compiled.Key, readsRow):
	case old.policy.Table.Name != next.policy.Table.Name, !sameExpression(old.policy.Table.Key, next.policy.Table.Key):
		table := old.policy.Table
		r.add(reset, "its key reads a row, and spec.table changes",
			fmt.Sprintf("A client starts at 0 if its key gets another value. Keep spec.table: {name: %s, key: %q}", table.Name, table.Key))
	}
}

func keyText(key []string) string {
	var parts []string
	for _, part := range key {
		parts = append(parts, strconv.Quote(part))
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// sameExpression ignores spaces, comments, and the style of quotes.
func sameExpression(a, b string) bool { return a == b || formatted(a) == formatted(b) }

// formatted returns an expression in the standard layout, or unchanged if that fails.
func formatted(source string) string {
	env, err := cel.NewCustomEnv()
	if err != nil {
		return source
	}
	parsed, issues := env.Parse(source)
	if issues.Err() != nil {
		return source
	}
	text, err := cel.AstToString(parsed)
	if err != nil {
		return source
	}
	return text
}
