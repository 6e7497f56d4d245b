package testfile

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// The bounds of a file in which each alias is replaced by its value. Each node counts as nodeSize bytes beside its text.
const maxDepth, maxExpanded, nodeSize = 100, 32 * maxSize, 16

// fits reports whether a node stays within the bounds, and takes its size from room. An alias can contain itself.
func fits(n *yaml.Node, depth int, room *int) bool {
	*room -= nodeSize + len(n.Value)
	if *room < 0 || depth > maxDepth {
		return false
	}
	if n.Kind == yaml.AliasNode {
		return fits(n.Alias, depth+1, room)
	}
	return !slices.ContainsFunc(n.Content, func(part *yaml.Node) bool { return !fits(part, depth+1, room) })
}

// node is the value of a field. If it has the wrong type, its methods note an error and return a zero value.
type node struct {
	Place
	yaml *yaml.Node
	err  *error // the first one in the file; later ones often follow from it
}

func (n node) fail(format string, args ...any) {
	if *n.err == nil {
		*n.err = n.Errorf(format, args...)
	}
}

// child returns a value inside n.
func (n node) child(field string, line int, value *yaml.Node) node {
	if value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	return node{Place{n.File, line, field}, value, n.err}
}

// entry is a name in a map, with its value.
type entry struct {
	name string
	node
}

// entries returns the entries of a map in their order, and then those of a merge key ("<<") that it lacks.
func (n node) entries(example string) (all []entry) {
	if n.yaml.Tag == "!!null" {
		n.fail("it is empty: indent its fields further, or write a map such as %s", example)
	}
	if n.yaml.Kind != yaml.MappingNode {
		n.fail("write a map such as %s", example)
		return nil
	}
	var merged []entry
	seen := map[string]bool{}
	for pair := range slices.Chunk(n.yaml.Content, 2) {
		name := n.child(n.Field, pair[0].Line, pair[0]).text()
		value := n.child(name, pair[0].Line, pair[1])
		switch {
		case pair[0].Tag == "!!merge":
			for _, other := range value.oneOrMore() {
				merged = append(merged, other.entries(example)...)
			}
		case seen[name]:
			value.fail("this name appears twice: remove one, or begin a new item with -")
		default:
			all = append(all, entry{name, value})
			seen[name] = true
		}
	}
	for _, e := range merged {
		if !seen[e.name] {
			all = append(all, e)
			seen[e.name] = true
		}
	}
	return all
}

// fields has the function that reads each field of a map.
type fields map[string]func(node)

// read reads a map with known fields. Advice says what to write instead of some unknown ones.
func (n node) read(example string, known fields, advice map[string]string) {
	for _, e := range n.entries(example) {
		switch {
		case known[e.name] != nil:
			known[e.name](e.node)
		case advice[e.name] != "":
			e.fail("%s has no such field: %s", n.Field, advice[e.name])
		case strings.Contains(e.name, ":"):
			e.fail("write a space after the colon")
		default:
			e.fail("%s has no such field: write one of %s", n.Field, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
}

// oneOrMore returns the items of a list, or else the node itself.
func (n node) oneOrMore() (items []node) {
	if n.yaml.Kind != yaml.SequenceNode {
		return []node{n}
	}
	for _, item := range n.yaml.Content {
		items = append(items, n.child(n.Field, item.Line, item))
	}
	return items
}

// list returns the items of a list that must not be empty. Errors call each of them by a name.
func (n node) list(name string) []node {
	if n.yaml.Kind != yaml.SequenceNode || len(n.yaml.Content) == 0 {
		n.fail("write a list with at least one %s, and begin each with -", name)
		return nil
	}
	n.Field = name
	return n.oneOrMore()
}

// text returns a scalar as it is written, so 007 keeps its zeros.
func (n node) text() string {
	switch {
	case n.yaml.Kind != yaml.ScalarNode:
		n.fail("write one value, in quotes if it begins with { or [")
	case n.yaml.Tag == "!!null":
		n.fail("the value is missing: write one, or remove the field")
	}
	return n.yaml.Value
}

// value returns a text that must not be empty.
func (n node) value() Value {
	if n.text() == "" {
		n.fail("the value is empty: write one, or remove the field")
	}
	return Value{n.Place, n.yaml.Value}
}

func (n node) number(lowest, highest int64) int64 {
	number, err := strconv.ParseInt(strings.ReplaceAll(n.text(), "_", ""), 10, 64)
	if err != nil || number < lowest || number > highest {
		n.fail("%.40q: write a whole number from %d to %d", n.yaml.Value, lowest, highest)
		return lowest
	}
	return number
}

func (n node) boolean() bool {
	value, err := strconv.ParseBool(n.text())
	if err != nil {
		n.fail("%.40q: write true or false", n.yaml.Value)
	}
	return value
}

var withoutUnit = regexp.MustCompile(`^[0-9.]{1,12}$`)

func (n node) duration() time.Duration {
	text := n.text()
	d, err := time.ParseDuration(text)
	switch {
	case err != nil && withoutUnit.MatchString(text):
		n.fail("%s has no unit: write %[1]ss for seconds, or use ms, m or h", text)
	case err != nil || d < 0 || d > maxDuration:
		n.fail("%.40q: write a duration from 0s to %.0fh, such as 90s, 1h30m, or 24h for a day", text, maxDuration.Hours())
		return 0
	}
	return d
}

// headers returns a map of headers, with names in lower case.
func (n node) headers() map[string]string {
	all := map[string]string{}
	for _, e := range n.entries("{X-Api-Key: alice}") {
		name := strings.ToLower(e.name)
		if _, twice := all[name]; twice {
			e.fail("this header appears twice: remove one")
		} else if strings.ContainsAny(name, ":= ") {
			e.fail("write Name: value, with a space after the colon")
		}
		all[name] = e.text()
	}
	return all
}

// appendJSON appends the node as JSON. A number that JSON does not allow, such as 007, becomes a string.
func (n node) appendJSON(b []byte) []byte {
	switch y := n.yaml; {
	case y.Kind == yaml.MappingNode:
		b = append(b, '{')
		for _, e := range n.entries("") {
			if e.yaml.Tag == "!!null" && e.yaml.Value == "" { // such as {sub=alice}
				e.fail("the value is missing: write name: value, with a space after the colon")
			}
			b = append(e.appendJSON(append(appendString(b, e.name), ':')), ',')
		}
		return closeList(b, '}')
	case y.Kind == yaml.SequenceNode:
		b = append(b, '[')
		for _, item := range n.oneOrMore() {
			b = append(item.appendJSON(b), ',')
		}
		return closeList(b, ']')
	case y.Tag == "!!null":
		return append(b, "null"...)
	case y.Tag != "!!str" && json.Valid([]byte(strings.ToLower(y.Value))):
		return append(b, strings.ToLower(y.Value)...)
	}
	return appendString(b, n.yaml.Value)
}

func appendString(b []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // never fails for a string
	return append(b, quoted...)
}

// closeList appends a bracket in place of the last comma.
func closeList(b []byte, bracket byte) []byte {
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	return append(b, bracket)
}

// object returns a map as JSON.
func (n node) object(example string) []byte {
	n.entries(example)
	if *n.err != nil {
		return nil
	}
	return n.appendJSON(nil)
}

// oneLine returns a valid node in the flow style of YAML, without quotes.
func (n node) oneLine() string {
	var parts []string
	switch n.yaml.Kind {
	case yaml.MappingNode:
		for _, e := range n.entries("") {
			parts = append(parts, e.name+": "+e.oneLine())
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case yaml.SequenceNode:
		for _, item := range n.oneOrMore() {
			parts = append(parts, item.oneLine())
		}
		return "[" + strings.Join(parts, ", ") + "]"
	}
	return n.yaml.Value
}
