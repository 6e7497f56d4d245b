package importer

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
	"github.com/sluice-dev/sluice/internal/policy"
)

const (
	// maxConditions is more than one limit can hold. It ends the work for a rule early.
	maxConditions = 1000

	// listsPerLimit is the number of lists with named values above which a rule is split into ranges. It
	// leaves room for the other conditions.
	listsPerLimit = 8

	// maxExclusions is the size of all conditions of a domain that exclude siblings, in bytes. Each rule
	// below a default repeats them, so they can grow with the square of the file. Compiling one MiB of
	// them takes more than a second.
	maxExclusions = 2 << 20
)

var errTooManyConditions = errors.New("too many other descriptors have priority over it")

// selector writes the conditions under which a descriptor leads to a rule of one domain. In the tree, a
// descriptor has at most one rule. In a policy, all limits apply whose conditions hold. So each limit must
// exclude the values that lead to a sibling, and all descriptors with other keys.
type selector struct {
	siblings map[*ratelimit.Node]map[string]*siblings // by parent and key
	rivals   map[*ratelimit.Node]*siblings            // the results of rivalsOf
	spent    int                                      // of maxExclusions
}

// siblings are children of one node that have the same key, and a value.
type siblings struct {
	named    []string          // sorted
	patterns []*ratelimit.Node // in the order of their priority
}

func newSelector(root *ratelimit.Node) *selector {
	s := &selector{siblings: map[*ratelimit.Node]map[string]*siblings{}, rivals: map[*ratelimit.Node]*siblings{}}
	s.addChildren(root)
	return s
}

func (s *selector) addChildren(parent *ratelimit.Node) {
	if len(parent.Children) == 0 {
		return
	}
	byKey := map[string]*siblings{}
	for _, n := range parent.Children {
		if byKey[n.Key] == nil {
			byKey[n.Key] = &siblings{}
		}
		switch same := byKey[n.Key]; {
		case n.Value == "":
		case n.IsPattern():
			same.patterns = append(same.patterns, n)
		default:
			same.named = append(same.named, n.Value)
		}
		s.addChildren(n)
	}
	for _, same := range byKey {
		slices.Sort(same.named)
	}
	s.siblings[parent] = byKey
}

// rivalsOf returns the siblings that have priority over a pattern, or over a node without a value.
func (s *selector) rivalsOf(n *ratelimit.Node) *siblings {
	if known := s.rivals[n]; known != nil {
		return known
	}
	same := s.siblings[n.Parent][n.Key]
	out := &siblings{}
	prefix, _, _ := strings.Cut(n.Value, "*")
	first, _ := slices.BinarySearch(same.named, prefix)
	for _, value := range same.named[first:] {
		if !strings.HasPrefix(value, prefix) {
			break
		}
		s.spent++
		if n.Accepts(n.Key, value) { // the search counts too, so that it has a bound
			out.named = append(out.named, value)
		}
	}
	for _, p := range same.patterns {
		if p == n || len(out.patterns) > maxConditions {
			break
		}
		if n.Value == "" || overlap(p.Value, n.Value) {
			out.patterns = append(out.patterns, p)
		}
	}
	s.rivals[n] = out
	return out
}

// overlap reports whether some value fits two patterns: their beginnings agree, and so do their ends.
func overlap(a, b string) bool {
	headA := a[:strings.IndexByte(a, '*')]
	headB := b[:strings.IndexByte(b, '*')]
	if !strings.HasPrefix(headA, headB) && !strings.HasPrefix(headB, headA) {
		return false
	}
	tailA := a[strings.LastIndexByte(a, '*')+1:]
	tailB := b[strings.LastIndexByte(b, '*')+1:]
	return strings.HasSuffix(tailA, tailB) || strings.HasSuffix(tailB, tailA)
}

// selections returns the conditions of each limit for a rule. There are several limits if the rule is the
// default for very many named values. Then each limit has one range of values, so a client has one counter.
func (s *selector) selections(rule *ratelimit.Rule) (all [][]v1alpha1.Expression, err error) {
	if slices.ContainsFunc(rule.Path, (*ratelimit.Node).HasKeyPattern) {
		return nil, errors.New("a policy cannot have '*' in a key, so other limits may apply in its place")
	}
	var when []v1alpha1.Expression
	ranges := [][]v1alpha1.Expression{nil}
	for i, n := range rule.Path {
		value := valueAt(rule.Path, i)
		if n.Value != "" && !n.IsPattern() {
			when = append(when, expression("%s == %s", value, quote(n.Value)))
			continue
		}
		if n.Value != "" {
			when = append(when, fitsPattern(value, n.Value))
		}
		patterns, lists, err := s.exclusions(n, value)
		if err != nil {
			return nil, err
		}
		when = append(when, patterns...)
		if len(lists) > listsPerLimit && len(ranges) == 1 && n.IdentifiesClient() {
			ranges = rangesOf(value, lists)
		} else {
			when = append(when, excluding(value, lists)...)
		}
	}
	when = append(when, hasKeys(rule.Path)...)
	for _, inRange := range ranges {
		conditions := joined(slices.Concat(when, inRange))
		if len(conditions) > policy.MaxWhen {
			return nil, errTooManyConditions
		}
		all = append(all, conditions)
	}
	return all, nil
}

// hasKeys returns the conditions that a descriptor has exactly the keys of a path, in their order.
func hasKeys(path []*ratelimit.Node) []v1alpha1.Expression {
	keys := make([]string, len(path))
	for i, n := range path {
		keys[i] = quote(n.Key)
	}
	if list := strings.Join(keys, ", "); len(list) < packedLength {
		return []v1alpha1.Expression{expression("descriptor.keys() == [%s]", list)}
	}
	all := []v1alpha1.Expression{expression("size(descriptor.keys()) == %d", len(keys))}
	for i, key := range keys {
		all = append(all, expression("descriptor.keys()[%d] == %s", i, key))
	}
	return all
}

// exclusions returns the conditions that exclude the patterns among the rivals of a node, and the lists of
// the named ones.
func (s *selector) exclusions(n *ratelimit.Node, value v1alpha1.Expression) (patterns []v1alpha1.Expression, lists [][]string, err error) {
	if same := s.siblings[n.Parent][n.Key]; s.spent > maxExclusions && len(same.named)+len(same.patterns) > 0 {
		return nil, nil, errTooManyConditions
	}
	rivals := s.rivalsOf(n)
	for _, p := range rivals.patterns {
		condition := "!" + fitsPattern(value, p.Value)
		patterns = append(patterns, condition)
		s.spent += len(condition)
	}
	for _, name := range rivals.named {
		s.spent += len(name) + len("'', ")
	}
	return patterns, listsOf(value, rivals.named), nil
}

// valueAt returns the value of the entry for one node of a path. Envoy can send one key several times.
func valueAt(path []*ratelimit.Node, i int) v1alpha1.Expression {
	earlier := 0
	for _, n := range path[:i] {
		if n.Key == path[i].Key {
			earlier++
		}
	}
	if earlier == 0 {
		return expression("descriptor[%s]", quote(path[i].Key))
	}
	return expression("descriptor.values(%s)[%d]", quote(path[i].Key), earlier)
}

func fitsPattern(value v1alpha1.Expression, pattern string) v1alpha1.Expression {
	parts := strings.Split(pattern, "*")
	if len(parts) == 2 && parts[1] == "" {
		return expression("%s.startsWith(%s)", value, quote(parts[0]))
	}
	for i := range parts {
		parts[i] = regexp.QuoteMeta(parts[i])
	}
	return expression("%s.matches(%s)", value, quote("(?s)^"+strings.Join(parts, ".*")+"$"))
}

// listsOf quotes the named values, and divides them into lists that each fit into an expression.
func listsOf(value v1alpha1.Expression, named []string) (lists [][]string) {
	room := 0
	for _, name := range named {
		literal := quote(name)
		room -= len(literal) + len(", ")
		if room < 0 {
			lists = append(lists, nil)
			room = packedLength - len(value) - len(literal)
		}
		lists[len(lists)-1] = append(lists[len(lists)-1], literal)
	}
	return lists
}

func excluding(value v1alpha1.Expression, lists [][]string) (all []v1alpha1.Expression) {
	for _, list := range lists {
		all = append(all, expression("!(%s in [%s])", value, strings.Join(list, ", ")))
	}
	return all
}

// rangesOf divides all values into ranges, and returns the conditions for the unnamed values of each.
func rangesOf(value v1alpha1.Expression, lists [][]string) (all [][]v1alpha1.Expression) {
	for first := 0; first < len(lists); first += listsPerLimit {
		var when []v1alpha1.Expression
		end := min(first+listsPerLimit, len(lists))
		if first > 0 {
			when = append(when, expression("%s >= %s", value, lists[first][0]))
		}
		if end < len(lists) {
			when = append(when, expression("%s < %s", value, lists[end][0]))
		}
		all = append(all, append(when, excluding(value, lists[first:end])...))
	}
	return all
}

// joined joins conditions with && if a limit cannot have so many.
func joined(conditions []v1alpha1.Expression) (all []v1alpha1.Expression) {
	if len(conditions) <= policy.MaxWhen {
		return conditions
	}
	texts := make([]string, len(conditions))
	for i, c := range conditions {
		texts[i] = string(c)
	}
	for _, text := range pack(texts, " && ", packedLength) {
		all = append(all, v1alpha1.Expression(text))
	}
	return all
}
