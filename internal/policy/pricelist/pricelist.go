// Package pricelist computes usage.price, which is the price of a call to a language model.
//
// A pattern is the name of a model, a prefix followed by *, or * alone. Case does not matter, because some servers ignore it.
// A model is listed if it matches another pattern than *.
//
// The patterns form a radix tree, so a look-up takes time for the length of the name, not for the length of the list.
package pricelist

import (
	"cmp"
	"errors"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// List has the prices of models. The zero value is empty, and needs the pattern * before its first use. It is safe for concurrent
// use after the last call of Add.
type List struct{ root node }

// node stands for the text of all labels from the root to itself.
type node struct {
	label    string
	initials string // the first byte of each child's label
	children []node

	name, prefix *entry // of the text, and of the text with *; either may be nil
}

type entry struct {
	Rates
	position int
}

// Add adds a pattern. Position is what Position returns for its models.
func (l *List) Add(position int, pattern string, r Rates) error {
	text, isPrefix := strings.CutSuffix(strings.ToLower(pattern), "*")
	if pattern == "" || strings.Contains(text, "*") {
		return errors.New("write the name of a model, a prefix that ends with *, or * alone")
	}
	n := l.root.insert(text)
	place := &n.name
	if isPrefix {
		place = &n.prefix
	}
	if *place != nil {
		return errors.New("an earlier entry has this model, and case does not matter: remove one of them")
	}
	*place = &entry{r, position}
	return nil
}

// insert returns the node for a text below n, and creates it if necessary. The next call may move the node.
func (n *node) insert(text string) *node {
	if text == "" {
		return n
	}
	at := strings.IndexByte(n.initials, text[0])
	if at < 0 {
		n.initials += text[:1]
		n.children = append(n.children, node{label: text})
		return &n.children[len(n.children)-1]
	}
	child := &n.children[at]
	common := 1
	for common < min(len(text), len(child.label)) && text[common] == child.label[common] {
		common++
	}
	if common < len(child.label) {
		rest := *child
		rest.label = child.label[common:]
		*child = node{label: text[:common], initials: rest.label[:1], children: []node{rest}}
	}
	return child.insert(text[common:])
}

// next returns the child with whose label a text begins, or nil.
func (n *node) next(text string) *node {
	if text == "" {
		return nil
	}
	at := strings.IndexByte(n.initials, text[0])
	if at < 0 {
		return nil
	}
	if child := &n.children[at]; len(child.label) == 1 || strings.HasPrefix(text, child.label) {
		return child
	}
	return nil
}

// find returns the entry with the longest pattern for a model in lower case, or nil if it is not listed. A name wins over an
// equal prefix, and also matches if the model has a date after it.
func (l *List) find(model string) (longest *entry) {
	dateLength := len(model) - len(Undated(model))
	for n := l.root.next(model); n != nil; n = n.next(model) {
		model = model[len(n.label):]
		if n.name != nil && (model == "" || len(model) == dateLength) {
			longest = n.name
		} else if n.prefix != nil {
			longest = n.prefix
		}
	}
	return longest
}

// findWithin returns the entry with the longest text that a name in lower case contains as whole words, or nil. The text of a
// prefix may end within a word.
func (l *List) findWithin(name string) (longest *entry) {
	most := 0
	for start := range len(name) {
		if isInWord(name, start) {
			continue
		}
		end := start
		for n := l.root.next(name[end:]); n != nil; n = n.next(name[end:]) {
			end += len(n.label)
			e := n.prefix
			if !isInWord(name, end) {
				e = cmp.Or(n.name, e)
			}
			if e != nil && end-start > most {
				longest = e
				most = end - start
			}
		}
	}
	return longest
}

// isInWord reports whether a position in a name in lower case is between two letters or digits.
func isInWord(name string, at int) bool {
	isPart := func(c byte) bool { return 'a' <= c && c <= 'z' || '0' <= c && c <= '9' }
	return at > 0 && at < len(name) && isPart(name[at-1]) && isPart(name[at])
}

// Position returns the position of the entry for the model that a request names.
func (l *List) Position(model string) int {
	return cmp.Or(l.find(strings.ToLower(model)), l.root.prefix).position
}

// Cost returns the price of a response's usage in millionths, rounded up. A result beyond 63 bits is math.MaxInt64.
//
// Some servers ignore the model of a request, and many answer with a name of their own. So if both models are listed, the call
// pays the higher price, and it pays that of * only if neither is.
func (l *List) Cost(r *request.Response) int64 {
	requested := strings.ToLower(r.RequestedModel)
	reported := strings.ToLower(r.Usage.Model)
	asked := l.find(requested)
	if reported == requested { // as in each estimate
		return cmp.Or(asked, l.root.prefix).cost(&r.Usage)
	}
	served := l.find(reported)
	if asked == nil {
		return cmp.Or(served, l.root.prefix).cost(&r.Usage)
	}
	if served == nil {
		served = cmp.Or(l.findWithin(reported), asked) // such as models/large-q4.gguf
	}
	return max(asked.cost(&r.Usage), served.cost(&r.Usage))
}

// finalDate matches the end of a name such as gpt-5-2025-08-07 or claude-sonnet-4-5-20250929.
var finalDate = regexp.MustCompile(`[-@]20\d\d-?\d\d-?\d\d$`)

// Undated returns the name of a model without the date at its end.
func Undated(model string) string {
	const longestDate = len("-2025-08-07")
	return strings.TrimSuffix(model, finalDate.FindString(model[max(0, len(model)-longestDate):]))
}
