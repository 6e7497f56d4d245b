package ratelimit

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/request"
)

const day = 24 * time.Hour

// units has the lengths of windows. They begin at multiples of their length since 1970.
var units = map[string]time.Duration{
	"SECOND": time.Second, "MINUTE": time.Minute, "HOUR": time.Hour, "DAY": day, "WEEK": 7 * day, "MONTH": 30 * day, "YEAR": 365 * day,
}

// Per returns the length of a unit in upper case, or 0 if it is unknown.
func Per(unit string) time.Duration { return units[unit] }

// Tree has the rules of all domains. It is immutable. Make one with Build.
type Tree struct {
	Domains map[string]*Node
	Rules   []*Rule // in the order of the configuration
}

// Entry is one key of a descriptor, with its value.
type Entry = request.Entry

// Node matches one entry of a descriptor, after the entries of its parents.
type Node struct {
	Key, Value    string
	Shared        bool // all values of the pattern have one counter
	ValueToMetric bool // metrics have the value of the entry
	Parent        *Node
	Children      []*Node
	Rule          *Rule // nil: a descriptor that ends here is not limited

	parts    []string // of Name, between each '*'; nil without one
	byName   map[string]*Node
	patterns []*Node // the children with parts
}

// Rule is a limit and its place.
type Rule struct {
	RateLimit
	Index    int // in Tree.Rules
	Domain   string
	Path     []*Node // one for each entry
	Shadow   bool    // it counts, but never denies
	Quota    bool    // it denies only if all quotas of a call are used up
	Detailed bool    // metrics have the values of all entries
	Metadata Metadata
}

// Name returns the key and the value as in the metrics of envoyproxy/ratelimit.
func (n *Node) Name() string {
	if n.Value == "" {
		return n.Key
	}
	return n.Key + "_" + n.Value
}

// IsPattern reports whether the key or the value has a '*' that stands for any text. Envoy Gateway names
// a route by an equal key and value, and sends their '*' as plain text.
func (n *Node) IsPattern() bool { return n.parts != nil && n.Value != n.Key }

// HasKeyPattern reports whether entries with different keys can fit the node.
func (n *Node) HasKeyPattern() bool { return n.IsPattern() && strings.Contains(n.Key, "*") }

// IdentifiesClient reports whether each value of the entry has its own counter.
func (n *Node) IdentifiesClient() bool { return !n.Shared && (n.Value == "" || n.IsPattern()) }

// Accepts reports whether an entry fits the node. Another node may have priority.
func (n *Node) Accepts(key, value string) bool {
	if n.parts != nil {
		return fits(n.parts, key+"_"+value)
	}
	return n.Key == key && (n.Value == "" || n.Value == value)
}

// fits reports whether a text consists of the parts, with any text between them.
func fits(parts []string, text string) bool {
	last := len(parts) - 1
	text, ok := strings.CutPrefix(text, parts[0])
	for i := 1; ok && i < last; i++ {
		_, text, ok = strings.Cut(text, parts[i])
	}
	return ok && strings.HasSuffix(text, parts[last])
}

// String names a rule within its domain.
func (r *Rule) String() string {
	names := make([]string, len(r.Path))
	for i, n := range r.Path {
		names[i] = n.Name()
		if n.Key == n.Value {
			names[i] = n.Key
		}
	}
	return strings.Join(names, ".")
}

// Build returns the tree of all usable rules, and an error for the others. It merges descriptors and
// domains that have one name.
func Build(configs []Config) (*Tree, error) { return new(Tree).Next(configs) }

// Next is like Build, but a descriptor with an unusable limit keeps the rule that it has in t.
func (t *Tree) Next(configs []Config) (*Tree, error) {
	next := &Tree{Domains: map[string]*Node{}}
	errs := []error(nil)
	for _, c := range configs {
		if c.Domain == "" {
			errs = append(errs, errors.New("a configuration has no domain: add one"))
			continue
		}
		if next.Domains[c.Domain] == nil {
			next.Domains[c.Domain] = &Node{}
		}
		errs = append(errs, next.add(c.Domain, next.Domains[c.Domain], t.Domains[c.Domain], nil, c.Descriptors)...)
	}
	return next, errors.Join(errs...)
}

// add adds descriptors below a parent. Before is that parent in the previous tree, or nil.
func (t *Tree) add(domain string, parent, before *Node, path []*Node, descriptors []Descriptor) (errs []error) {
	for _, d := range descriptors {
		if d.Key == "" || len(path) == MaxDepth {
			errs = append(errs, fmt.Errorf("domain %s: %w", domain, checkNesting([]Descriptor{d}, len(path)+1)))
			continue
		}
		n := parent.child(&d)
		old := (*Node)(nil)
		if before != nil {
			old = before.byName[n.Name()]
		}
		r := &Rule{
			Index: len(t.Rules), Domain: domain, Path: append(slices.Clip(path), n),
			Shadow: d.ShadowMode, Quota: d.QuotaMode, Detailed: d.DetailedMetric, Metadata: d.Metadata,
		}
		if d.RateLimit != nil {
			r.RateLimit = *d.RateLimit
			r.Unit = strings.ToUpper(r.Unit)
			if err := t.attach(r, old); err != nil {
				errs = append(errs, fmt.Errorf("domain %s: descriptor %s: %w", domain, r, err))
			}
		}
		errs = append(errs, t.add(domain, n, old, r.Path, d.Descriptors)...)
	}
	return errs
}

// attach gives a rule to its node. If the rule is unusable, the node gets that of old, which may be nil.
func (t *Tree) attach(r *Rule, old *Node) error {
	n := r.Path[len(r.Path)-1]
	err := n.check(r)
	if err != nil {
		if n.Rule != nil || old == nil || old.Rule == nil {
			return err
		}
		kept := *old.Rule
		kept.Index = r.Index
		kept.Path = r.Path
		r = &kept
		err = fmt.Errorf("%w; its last good limit stays in force", err)
	}
	n.Rule = r
	t.Rules = append(t.Rules, r)
	return err
}

// child returns the node of a descriptor, and adds it if it is new.
func (n *Node) child(d *Descriptor) *Node {
	c := &Node{Key: d.Key, Value: d.Value, ValueToMetric: d.ValueToMetric, Parent: n}
	name := c.Name()
	if known := n.byName[name]; known != nil {
		return known
	}
	if n.byName == nil {
		n.byName = map[string]*Node{}
	}
	n.Children = append(n.Children, c)
	n.byName[name] = c
	if strings.Contains(name, "*") {
		c.parts = strings.Split(name, "*")
		c.Shared = d.ShareThreshold
		n.patterns = append(n.patterns, c)
	}
	return c
}

// check returns the reason why a node cannot have a rule.
func (n *Node) check(r *Rule) error {
	switch {
	case n.Rule != nil:
		return errors.New("it has two limits, and only the first applies: remove one")
	case !r.Unlimited && Per(r.Unit) == 0:
		return fmt.Errorf("the unit is %q: use second, minute, hour, day, week, month or year", r.Unit)
	case slices.ContainsFunc(r.Replaces, func(o Replaced) bool { return o.Name == "" || o.Name == r.Name }):
		return errors.New("replaces has an empty name or that of this limit: name another limit")
	}
	return nil
}

// Match returns the rule of a descriptor below a domain's node, or nil. It goes entry by entry and never
// back, and the rule must be as deep as the descriptor.
func (n *Node) Match(entries []request.Entry) *Rule {
	for _, e := range entries {
		n = n.next(e)
		if n == nil {
			return nil
		}
	}
	return n.Rule
}

// next prefers the exact value, then the first pattern, and then the key alone. Like envoyproxy/ratelimit,
// it compares the text KEY_VALUE.
func (n *Node) next(e request.Entry) *Node {
	var room [256]byte
	name := append(append(append(room[:0], e.Key...), '_'), e.Value...)
	if exact := n.byName[string(name)]; exact != nil {
		return exact
	}
	if len(n.patterns) > 0 {
		text := string(name)
		for _, p := range n.patterns {
			if fits(p.parts, text) {
				return p
			}
		}
	}
	return n.byName[e.Key]
}
