package importer

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
)

// condition holds if the client is in one of the networks, or if one of the tests in CEL is true.
type condition struct {
	networks []netip.Prefix
	tests    []string
	negated  bool
}

func (c condition) not() condition {
	c.negated = !c.negated
	return c
}

// alternatives returns the networks and the tests in CEL.
func (c condition) alternatives() (all []string) {
	lists := map[string][]string{} // by the expression that they are compared with
	for _, n := range c.networks {
		value := string(clientAddress)
		text := n.String()
		switch {
		case n.IsSingleIP():
			text = n.Addr().String()
		case n.Bits() == 0 && n.Addr().Is4():
			all = append(all, value+".contains('.')")
			continue
		case n.Bits() == 0:
			all = append(all, value+".contains(':')")
			continue
		case n.Addr().Is4():
			value += fmt.Sprintf(".network(%d, 128)", n.Bits())
		default:
			value += fmt.Sprintf(".network(32, %d)", n.Bits())
		}
		lists[value] = append(lists[value], text)
	}
	for _, value := range slices.Sorted(maps.Keys(lists)) {
		all = append(all, membership(value, lists[value])...)
	}
	return append(all, c.tests...)
}

// expressions returns expressions that are all true if the condition holds.
func (c condition) expressions() (all []string) {
	if !c.negated {
		return []string{strings.Join(c.alternatives(), " || ")}
	}
	for _, some := range pack(c.alternatives(), " || ", packedLength) {
		all = append(all, "!("+some+")")
	}
	return all
}

// packedLength is the length up to which an expression grows. An expression may have 1,024 characters.
const packedLength = 1000

// membership returns tests of which one is true if a value is among some texts.
func membership(value string, texts []string) (tests []string) {
	if len(texts) == 1 {
		return []string{value + " == " + quote(texts[0])}
	}
	var literals []string
	for _, text := range texts {
		literals = append(literals, quote(text))
	}
	for _, list := range pack(literals, ", ", packedLength-len(value)) {
		tests = append(tests, value+" in ["+list+"]")
	}
	return tests
}

// pack joins items into as few texts as fit a length.
func pack(items []string, separator string, length int) (texts []string) {
	for _, item := range items {
		if last := len(texts) - 1; last >= 0 && len(texts[last])+len(separator)+len(item) <= length {
			texts[last] += separator + item
		} else {
			texts = append(texts, item)
		}
	}
	return texts
}

// restrict lets a limit apply only to the requests that meet all conditions of one of the ways.
func restrict(l v1alpha1.Limit, ways [][]condition) v1alpha1.Limit {
	var alternatives []string
	for _, way := range ways {
		var all []string
		for _, c := range way {
			if len(ways) == 1 && c.negated && exempt(&l, c.networks) {
				c.networks = nil
			}
			all = append(all, c.expressions()...)
		}
		if len(ways) == 1 {
			for _, text := range all {
				l.When = append(l.When, v1alpha1.Expression(text))
			}
			return l
		}
		alternatives = append(alternatives, "("+strings.Join(all, ") && (")+")")
	}
	l.When = append(l.When, v1alpha1.Expression(strings.Join(alternatives, " || ")))
	return l
}

// exempt adds an override for each network. It reports false if the key lacks the client's address, or if
// there are too many networks.
func exempt(l *v1alpha1.Limit, networks []netip.Prefix) bool {
	place := slices.Index(l.Key, clientAddress)
	if place < 0 || len(l.Overrides)+len(networks) > policy.MaxOverrides {
		return false
	}
	l.Overrides = slices.Clip(l.Overrides)
	for _, n := range networks {
		key := slices.Repeat([]v1alpha1.KeyPattern{"*"}, len(l.Key))
		key[place] = v1alpha1.KeyPattern(n.String())
		if n.IsSingleIP() {
			key[place] = v1alpha1.KeyPattern(n.Addr().String())
		}
		if !slices.ContainsFunc(l.Overrides, func(o v1alpha1.Override) bool { return slices.Equal(o.Key, key) }) {
			l.Overrides = append(l.Overrides, v1alpha1.Override{Key: key, Unlimited: true})
		}
	}
	return true
}
