package importer

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// This file reads YAML, JSON and TOML into maps, lists and scalars. No document has to fit a type, so an
// unrelated one never ends the import.

const (
	// maxDepth is the deepest nesting of a document.
	maxDepth = nginxconf.MaxDepth

	// maxTOML is the size of the largest file in TOML, in bytes. Its decoder does not limit the nesting of
	// keys, and its time grows with the square of the number of tables.
	maxTOML = 256 << 10

	// maxJSONValues keeps each list so short that growing it cannot exhaust the memory in one step. Indented Kubernetes
	// objects reach maxInput long before this.
	maxJSONValues = 5_000_000
)

var errTooDeep = fmt.Errorf("it is nested more than %d levels deep", maxDepth)

// readYAML returns the documents of a text in YAML or JSON.
func readYAML(text []byte) (all []any, err error) {
	if json.Valid(text) { // YAML lacks some of its escapes
		if countCommas(text) > maxJSONValues {
			return nil, fmt.Errorf("it has more than %d values: split the file", maxJSONValues)
		}
		var document any
		if err := json.Unmarshal(text, &document); err != nil {
			return nil, err
		}
		return []any{document}, checkDepth(document, 0)
	}
	c := converter{budget: 1<<20 + 10*len(text)}
	for in := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var node yaml.Node
		if err := in.Decode(&node); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		document, err := c.convert(node.Content[0], 0, false)
		if err != nil {
			return nil, err
		}
		all = append(all, document)
	}
}

// countCommas returns the number of commas between the values of valid JSON.
func countCommas(text []byte) (n int) {
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			inString = !inString
		case c == ',' && !inString:
			n++
		}
	}
	return n
}

// converter turns YAML into maps, lists and strings. Scalars stay as they are written, so 010 does not become 8.
type converter struct {
	budget int // the bytes that aliases may still expand to
}

// convert drops each node that it has converted, because nodes take most of the memory of an import. It keeps shared
// nodes: those that an alias may name again.
func (c *converter) convert(n *yaml.Node, depth int, shared bool) (_ any, err error) {
	shared = shared || n.Anchor != ""
	if depth > maxDepth {
		return nil, errTooDeep
	}
	c.budget -= 1 + len(n.Value)
	if c.budget < 0 {
		return nil, errors.New("its aliases repeat too much text: write them out")
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return c.convert(n.Alias, depth+1, true)
	case n.Kind == yaml.ScalarNode && n.Tag == "!!null":
		return nil, nil
	case n.Kind == yaml.ScalarNode:
		return n.Value, nil
	}
	items := make([]any, len(n.Content))
	for i, item := range n.Content {
		if items[i], err = c.convert(item, depth+1, shared); err != nil {
			return nil, err
		}
		if !shared {
			n.Content[i] = nil
		}
	}
	if n.Kind == yaml.SequenceNode {
		return items, nil
	}
	return mapping(items), nil
}

// mapping returns the map for a list of keys and values. A key of its own wins over a merged one.
func mapping(items []any) map[string]any {
	fields := map[string]any{}
	for pair := range slices.Chunk(items, 2) {
		if pair[0] != "<<" {
			fields[textOf(pair[0])] = pair[1]
			continue
		}
		merged, _ := pair[1].([]any)
		for _, other := range append(merged, pair[1]) {
			for name, value := range fieldsOf(other) {
				if _, exists := fields[name]; !exists {
					fields[name] = value
				}
			}
		}
	}
	return fields
}

func readTOML(text []byte) ([]any, error) {
	if len(text) > maxTOML {
		return nil, fmt.Errorf("it has more than %d KiB of TOML: split the file", maxTOML>>10)
	}
	var document map[string]any
	err := toml.Unmarshal(text, &document)
	if invalid, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ := invalid.Position()
		return nil, fmt.Errorf("line %d: %w", line, err)
	} else if err != nil {
		return nil, err
	}
	return []any{document}, checkDepth(document, 0)
}

func checkDepth(v any, depth int) error {
	if depth > maxDepth {
		return errTooDeep
	}
	items, _ := v.([]any)
	for _, item := range slices.AppendSeq(slices.Clip(items), maps.Values(fieldsOf(v))) {
		if err := checkDepth(item, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// fieldsOf returns a value if it is a map.
func fieldsOf(v any) map[string]any {
	fields, _ := v.(map[string]any)
	return fields
}

// field returns the value at a path, or nil. Like Traefik, it ignores the case of names.
func field(v any, path ...string) any {
	for _, name := range path {
		fields := fieldsOf(v)
		v = fields[name]
		if v != nil {
			continue
		}
		for _, other := range slices.Sorted(maps.Keys(fields)) {
			if strings.EqualFold(other, name) {
				v = fields[other]
			}
		}
	}
	return v
}

// textOf returns a scalar as a text, and "" for anything else.
func textOf(v any) string {
	switch v := v.(type) {
	case nil, map[string]any, []any:
		return ""
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// textsOf returns the scalars of a map.
func textsOf(v any) map[string]string {
	texts := map[string]string{}
	for name, value := range fieldsOf(v) {
		texts[name] = textOf(value)
	}
	return texts
}

// walk calls visit for each field and each item below a value, in a fixed order. An item has no name.
func walk(v any, visit func(name string, value any)) {
	items, _ := v.([]any)
	for _, item := range items {
		visit("", item)
		walk(item, visit)
	}
	fields := fieldsOf(v)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		visit(name, fields[name])
		walk(fields[name], visit)
	}
}
