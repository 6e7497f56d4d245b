package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/plugin/internal/importer/nginxconf"
)

// This file evaluates the tables map and geo.

// maxEntries is the size of the largest table. It is more than the conditions of a limit can hold.
const maxEntries = 2000

// choice is a result of a table, with the test that selects it unless an earlier one does.
type choice struct {
	test   condition
	result string
}

// choose returns the outcomes of a table. Evaluate returns those of one result.
func choose(choices []choice, otherwise string, evaluate func(string) ([]outcome, error)) (all []outcome, err error) {
	for len(choices) > 0 && choices[len(choices)-1].result == otherwise {
		choices = choices[:len(choices)-1]
	}
	var earlier []condition
	for i, c := range append(slices.Clone(choices), choice{result: otherwise}) {
		when := slices.Clone(earlier)
		if i < len(choices) {
			when = append(when, c.test)
			earlier = append(earlier, c.test.not())
		}
		outcomes, err := evaluate(c.result)
		if err != nil {
			return nil, err
		}
		for _, o := range outcomes {
			all = append(all, outcome{slices.Concat(when, o.when), o.parts})
		}
		if len(all) > maxOutcomes {
			return nil, errTooComplex
		}
	}
	return all, nil
}

func untranslated(table *nginxconf.Directive, format string, args ...any) error {
	return fmt.Errorf("%s has %s: write this limit by hand", brief(table.String()), fmt.Sprintf(format, args...))
}

// checkTable finds what keeps any table from being translated.
func checkTable(d *nginxconf.Directive) error {
	if len(d.Block) > maxEntries {
		return untranslated(d, "more than %d entries", maxEntries)
	}
	if i := slices.IndexFunc(d.Block, func(e *nginxconf.Directive) bool { return e.Name == "include" }); i >= 0 {
		return fmt.Errorf("%s has %s, which was not found: name its files with -f, or import the output of nginx -T", d, d.Block[i])
	}
	return nil
}

func (k *keyReader) lookUpGeo(d *nginxconf.Directive) ([]outcome, error) {
	if err := checkTable(d); err != nil {
		return nil, err
	}
	if len(d.Args) > 1 && variableName(d.Args[0]) != "remote_addr" {
		return nil, untranslated(d, "another address than the client's")
	}
	results := map[netip.Prefix]string{}
	otherwise := ""
	for _, e := range d.Block {
		network, isNetwork := parseNetwork(e.Name)
		switch {
		case e.Name == "default":
			otherwise = e.Arg(0)
		case e.Name == "delete":
			network, _ = parseNetwork(e.Arg(0))
			delete(results, network)
		case isNetwork && len(e.Args) == 1:
			results[network] = e.Arg(0)
		default: // such as ranges and proxy
			return nil, untranslated(d, "the entry %q", brief(e.String()))
		}
	}
	return choose(networkChoices(results, otherwise), otherwise, func(result string) ([]outcome, error) { return literal(result), nil })
}

// parseNetwork reads a network or an address.
func parseNetwork(text string) (_ netip.Prefix, ok bool) {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen()), true
	}
	network, err := netip.ParsePrefix(text)
	return network.Masked(), err == nil
}

// networkChoices orders networks so that the smallest one around an address decides. It leaves out those
// that change nothing.
func networkChoices(results map[netip.Prefix]string, otherwise string) (choices []choice) {
	type group struct {
		depth  int // the number of networks around
		result string
	}
	groups := map[group][]netip.Prefix{}
	var around []netip.Prefix
	for _, network := range slices.SortedFunc(maps.Keys(results), func(a, b netip.Prefix) int {
		return cmp.Or(a.Addr().Compare(b.Addr()), a.Bits()-b.Bits())
	}) {
		around = slices.DeleteFunc(around, func(outer netip.Prefix) bool { return !outer.Contains(network.Addr()) })
		inherited := otherwise
		if len(around) > 0 {
			inherited = results[around[len(around)-1]]
		}
		if g := (group{len(around), results[network]}); g.result != inherited {
			groups[g] = append(groups[g], network)
			around = append(around, network)
		}
	}
	for _, g := range slices.SortedFunc(maps.Keys(groups), func(a, b group) int { return cmp.Or(b.depth-a.depth, cmp.Compare(a.result, b.result)) }) {
		choices = append(choices, choice{condition{networks: groups[g]}, g.result})
	}
	return choices
}

// nginxMap has the entries of a map. A text wins over all patterns, and an earlier pattern over a later one.
type nginxMap struct {
	texts     map[string]string // the result for each lower-case text
	patterns  []mapPattern
	otherwise string
}

type mapPattern struct {
	*regexp.Regexp
	result string
}

func readMap(d *nginxconf.Directive) (*nginxMap, error) {
	if err := checkTable(d); err != nil {
		return nil, err
	}
	m := &nginxMap{texts: map[string]string{}}
	hostnames := false
	for _, e := range d.Block {
		switch pattern, isPattern := strings.CutPrefix(e.Name, "~"); {
		case len(e.Args) == 0 && (e.Name == "hostnames" || e.Name == "volatile"):
			hostnames = hostnames || e.Name == "hostnames"
		case len(e.Args) != 1, hostnames && !isPattern && (strings.Contains(e.Name, "*") || strings.HasPrefix(e.Name, ".")):
			return nil, untranslated(d, "the entry %q", brief(e.String()))
		case strings.Contains(d.Arg(0), "request_uri") && (strings.Contains(e.Name, "=") || strings.Contains(e.Name, `\?`) || !isPattern && strings.Contains(e.Name, "?")):
			return nil, untranslated(d, "an entry for a query, %q", brief(e.Name))
		case e.Name == "default":
			m.otherwise = e.Args[0]
		case isPattern:
			if rest, ok := strings.CutPrefix(pattern, "*"); ok {
				pattern = "(?i)" + rest
			}
			compiled, err := regexp.Compile(pattern)
			if err != nil {
				return nil, untranslated(d, "a regular expression that CEL lacks, %q", brief(e.Name))
			}
			m.patterns = append(m.patterns, mapPattern{compiled, e.Args[0]})
		default:
			m.texts[strings.ToLower(strings.TrimPrefix(e.Name, `\`))] = e.Args[0]
		}
	}
	return m, nil
}

func (k *keyReader) lookUpMap(d *nginxconf.Directive, compared bool) (all []outcome, err error) {
	k.lookups += len(d.Block) / entriesPerLookup
	if k.lookups > maxLookups {
		return nil, errTooComplex
	}
	m, err := readMap(d)
	if err != nil {
		return nil, err
	}
	inputs, err := k.template(d.Arg(0), true)
	if err != nil {
		return nil, err
	}
	for _, input := range inputs {
		choices, otherwise := m.choices(input.parts)
		outcomes, err := choose(choices, otherwise, func(result string) ([]outcome, error) { return k.template(result, compared) })
		if err != nil {
			return nil, err
		}
		for _, o := range outcomes {
			all = append(all, outcome{slices.Concat(input.when, o.when), o.parts})
		}
		if len(all) > maxOutcomes {
			return nil, errTooComplex
		}
	}
	return all, nil
}

// entriesPerLookup says how many entries of a map count as one of maxLookups.
const entriesPerLookup = 10

// resultFor looks up a known text. nginx tries no pattern for an empty one.
func (m *nginxMap) resultFor(text string) string {
	if result, ok := m.texts[strings.ToLower(text)]; ok {
		return result
	}
	for _, p := range m.patterns {
		if text != "" && p.MatchString(text) {
			return p.result
		}
	}
	return m.otherwise
}

// choices returns the tests for an input, and the result if none holds.
func (m *nginxMap) choices(input []part) (choices []choice, otherwise string) {
	var terms []string
	known := ""
	for _, p := range input {
		terms = append(terms, cmp.Or(string(p.value), quote(p.literal)))
		known += p.literal
	}
	if !slices.ContainsFunc(input, func(p part) bool { return p.value != "" }) {
		return nil, m.resultFor(known)
	}
	value := terms[0]
	if len(terms) > 1 {
		value = "(" + strings.Join(terms, " + ") + ")"
	}
	texts := map[string][]string{} // by result
	for _, text := range slices.Sorted(maps.Keys(m.texts)) {
		if result := m.texts[text]; result != m.otherwise || len(m.patterns) > 0 {
			texts[result] = append(texts[result], text)
		}
	}
	for _, result := range slices.Sorted(maps.Keys(texts)) {
		choices = append(choices, choice{isOneOf(v1alpha1.Expression(value), texts[result]), result})
	}
	for _, p := range m.patterns {
		test := fmt.Sprintf("%s.matches(%s)", value, quote(p.String()))
		if p.MatchString("") {
			test = fmt.Sprintf("%s != '' && %s", value, test)
		}
		if last := len(choices) - 1; last >= 0 && choices[last].result == p.result {
			choices[last].test.tests = append(choices[last].test.tests, test)
		} else {
			choices = append(choices, choice{condition{tests: []string{test}}, p.result})
		}
	}
	return choices, m.otherwise
}

// isOneOf tests a value against lower-case texts. A map ignores case.
func isOneOf(value v1alpha1.Expression, texts []string) (c condition) {
	var rest []string
	for _, text := range texts {
		if address, err := netip.ParseAddr(text); err == nil && value == clientAddress && address.String() == text {
			c.networks = append(c.networks, netip.PrefixFrom(address, address.BitLen()))
		} else if value == requestMethod {
			rest = append(rest, strings.ToUpper(text))
		} else {
			rest = append(rest, text)
		}
	}
	if value != requestHost && slices.ContainsFunc(rest, func(text string) bool { return text != strings.ToUpper(text) }) {
		value += ".lowerAscii()"
	}
	c.tests = membership(string(value), rest)
	return c
}
