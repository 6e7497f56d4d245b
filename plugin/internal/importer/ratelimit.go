package importer

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/ratelimit"
)

// The largest file of envoyproxy/ratelimit that the import reads. A namespace has room for little more,
// see policy.MaxNamespaceRates.
const (
	maxRatelimitBytes       = 8 << 20
	maxRatelimitDescriptors = 20_000
)

// periods has the windows of envoyproxy/ratelimit, which are not those of the calendar.
var periods = map[string]string{"SECOND": "1s", "MINUTE": "1m", "HOUR": "1h", "DAY": "24h", "WEEK": "168h", "MONTH": "720h", "YEAR": "8760h"}

// validDomain is the rule of the CRD.
var validDomain = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._/-]{0,251}[A-Za-z0-9])?$`)

// ratelimitSource is a file of envoyproxy/ratelimit, or such a key of a ConfigMap.
type ratelimitSource struct {
	name, namespace string
	config          ratelimit.Config
}

// isRatelimit reports whether a text has rules of envoyproxy/ratelimit. It knows the usual layout even
// with a syntax error, so that the user gets that error.
func isRatelimit(text []byte) bool {
	const field = "descriptors"
	return bytes.HasPrefix(text, []byte(field+":")) || bytes.Contains(text, []byte("\n"+field+":")) || bytes.Contains(text, []byte("\r"+field+":")) ||
		len(text) <= maxRatelimitBytes && bytes.Contains(text, []byte(field)) && ratelimit.HasDescriptors(text)
}

// addRatelimit reads a source. Its translation waits for finishRatelimit, because other sources can add to
// its domain.
func (r *Result) addRatelimit(source, namespace string, text []byte) error {
	if len(text) > maxRatelimitBytes {
		return fmt.Errorf("the import reads at most %d MiB of rules from one file: split the file", maxRatelimitBytes>>20)
	}
	config, warnings, err := ratelimit.Parse(text)
	if err != nil {
		return err
	}
	if n := countDescriptors(config.Descriptors); n > maxRatelimitDescriptors {
		return fmt.Errorf("the file has %d descriptors, and the import reads at most %d: keep the file, as in docs/switch/ratelimit.md", n, maxRatelimitDescriptors)
	}
	for _, w := range warnings {
		r.note(leftOut, source, "as in envoyproxy/ratelimit: %s", w)
	}
	r.ratelimit = append(r.ratelimit, ratelimitSource{source, namespace, config})
	return nil
}

func countDescriptors(descriptors []ratelimit.Descriptor) int {
	n := len(descriptors)
	for i := range descriptors {
		n += countDescriptors(descriptors[i].Descriptors)
	}
	return n
}

// finishRatelimit translates each domain, with all its sources in one namespace.
func (r *Result) finishRatelimit() {
	order := func(a, b ratelimitSource) int {
		return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.config.Domain, b.config.Domain))
	}
	slices.SortStableFunc(r.ratelimit, order)
	for rest := r.ratelimit; len(rest) > 0; {
		n := 1
		for n < len(rest) && order(rest[0], rest[n]) == 0 {
			n++
		}
		r.addRatelimitDomain(rest[:n])
		rest = rest[n:]
	}
}

func (r *Result) addRatelimitDomain(sources []ratelimitSource) {
	namespace := sources[0].namespace
	domain := sources[0].config.Domain
	source := sources[0].name
	if len(sources) > 1 {
		source += fmt.Sprintf(" and %d more with the domain %s", len(sources)-1, domain)
	}
	var configs []ratelimit.Config
	for _, s := range sources {
		configs = append(configs, s.config)
	}
	tree, err := ratelimit.Build(configs)
	if err != nil {
		for line := range strings.Lines(err.Error()) {
			r.note(leftOut, source, "%s", line)
		}
	}
	if len(tree.Rules) == 0 {
		r.note(leftOut, source, "the domain %s has no limit", domain)
		return
	}
	r.note(differs, "envoyproxy/ratelimit", "a denied call charges no limit, and a call charges each counter once: set charge: Always for costs after the response")
	limits := r.limitsOfRules(source, tree.Rules, newSelector(tree.Domains[domain]))
	if validDomain.MatchString(domain) {
		r.add(source, namespace, domain, domain, limits)
	} else if other := r.add(source, namespace, domain, "", limits); other != "" {
		r.note(toDo, source, "a policy cannot have the domain %q: let Envoy ask for %s", domain, other)
	}
}

// limitsOfRules translates the rules of one domain.
func (r *Result) limitsOfRules(source string, rules []*ratelimit.Rule, s *selector) (all []v1alpha1.Limit) {
	quotas := 0
	for _, rule := range rules {
		if rule.Quota && !rule.Unlimited {
			quotas++
		}
	}
	for _, rule := range rules {
		r.noteOptions(source, rule)
		if rule.Unlimited {
			r.note(differs, source, "%s is unlimited, so it has no limit in the policy", rule)
			continue
		}
		selections, err := s.selections(rule)
		if err != nil {
			r.note(leftOut, source, "limit %s: %v: write it by hand, or keep the file", rule, err)
			continue
		}
		if len(selections) > 1 {
			r.note(differs, source, "%s becomes %d limits, each for a range of values: one limit cannot exclude so many named values", rule, len(selections))
		}
		l := limitOfRule(rule)
		if rule.Quota && quotas > 1 && !rule.Shadow {
			l.Mode = v1alpha1.ModeShadow
			r.note(leftOut, source, "quota_mode of %s: a policy cannot wait until all quotas are used up, so this limit has mode: Shadow and never denies", rule)
		}
		for _, l.When = range selections {
			all = append(all, l)
		}
	}
	return all
}

// noteOptions names the fields of a rule that a policy does not have.
func (r *Result) noteOptions(source string, rule *ratelimit.Rule) {
	if rule.Detailed || slices.ContainsFunc(rule.Path, func(n *ratelimit.Node) bool { return n.ValueToMetric }) {
		r.note(leftOut, source, "detailed_metric and value_to_metric: no metric has the values of clients, but the console shows the busiest")
	}
	if len(rule.Metadata) > 0 {
		r.note(leftOut, source, "metadata of %s: the answers of policies have no dynamic metadata", rule)
	}
	for _, replaced := range rule.Replaces {
		r.note(leftOut, source, "replaces of %s: the limit %s still applies, so exclude these clients with when", rule, replaced.Name)
	}
}

// limitOfRule returns a limit without its conditions.
func limitOfRule(rule *ratelimit.Rule) v1alpha1.Limit {
	l := v1alpha1.Limit{
		Name: cmp.Or(rule.Name, rule.String()), Algorithm: v1alpha1.AlgorithmFixedWindow, Sharing: v1alpha1.SharingExact,
		Rate: v1alpha1.Rate{Requests: int64(rule.RequestsPerUnit), Per: periods[rule.Unit]},
	}
	if rule.Shadow {
		l.Mode = v1alpha1.ModeShadow
	}
	for i, n := range rule.Path {
		if n.IdentifiesClient() {
			l.Key = append(l.Key, valueAt(rule.Path, i))
		}
	}
	if rule.RequestsPerUnit == 0 {
		l.Rate.Requests = 1
		l.Key = append(l.Key, valueAt(rule.Path, 0))[:max(1, len(l.Key))]
		l.Overrides = []v1alpha1.Override{{Key: slices.Repeat([]v1alpha1.KeyPattern{"*"}, len(l.Key)), Deny: true}}
	}
	return l
}
