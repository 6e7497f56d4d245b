package source

import (
	"bytes"
	"fmt"

	yamlv3 "go.yaml.in/yaml/v3"
)

// A parsed value takes about a hundred times the memory of its shortest text, and an alias repeats a text of any length. So the
// size of a file does not bound the memory for reading it. These limits do.
const (
	maxDocuments = 100_000 // in a file

	// These apply to each document, and leave room for a List of 10,000 policies. Parsing such a document takes up to 400 MiB.
	maxValues = 1_000_000
	maxBytes  = 24 << 20

	// The aliases of a document may repeat aliasFactor times its size, but at least minAliased and at most maxAliased bytes.
	// The last is more than the API server accepts for a whole object.
	aliasFactor = 20
	minAliased  = 16 << 10
	maxAliased  = 4 << 20

	// valueSize is what a repeated value counts beyond its text, in bytes.
	valueSize = 4
)

// checkSize returns an error if a document is too long, or may have too many values. It parses nothing: it counts the characters that can
// precede a value.
func checkSize(text []byte) error {
	values := 0
	for _, mark := range []string{"\n", "\r", ",", ":", "?", "[", "{", "- "} {
		values += bytes.Count(text, []byte(mark))
	}
	values -= bytes.Count(text, []byte("\r\n"))
	if len(text) > maxBytes || values > maxValues {
		return fmt.Errorf("it has more than %d MiB, or more than %d lines and values: "+
			"remove large objects of other kinds, and write the items of a long List as separate documents", maxBytes>>20, maxValues)
	}
	return nil
}

// checkAliases returns an error if the aliases of a document with this many bytes repeat too much text.
func checkAliases(root *yamlv3.Node, size int) error {
	allowed := min(max(aliasFactor*size, minAliased), maxAliased)
	repeated := 0
	anchored := map[*yamlv3.Node]int{}
	var sizeOf func(n *yamlv3.Node) int
	sizeOf = func(n *yamlv3.Node) int {
		if n.Kind == yamlv3.AliasNode {
			repeated = min(repeated+anchored[n.Alias], allowed+1)
			return anchored[n.Alias]
		}
		total := valueSize + len(n.Value)
		for _, child := range n.Content {
			total = min(total+sizeOf(child), allowed+1) // nested aliases would overflow
		}
		if n.Anchor != "" {
			anchored[n] = total
		}
		return total
	}
	sizeOf(root)
	if repeated > allowed {
		return fmt.Errorf("its aliases repeat more than %d KiB of text: use fewer of them, or write the text out", allowed>>10)
	}
	return nil
}
