package importer

import (
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/ratelimit"
)

// periods has the windows of envoyproxy/ratelimit, which are not those of the calendar.
var periods = map[string]string{"SECOND": "1s", "MINUTE": "1m", "HOUR": "1h", "DAY": "24h", "WEEK": "168h", "MONTH": "720h", "YEAR": "8760h"}

// validDomain is the rule of the CRD.
var validDomain = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._/-]{0,251}[A-Za-z0-9])?$`)

func (r *Result) addRatelimit(source, namespace string, text []byte) error {
	configs, err := ratelimit.Parse(text)
	if err != nil {
		return err
	}
	tree, err := ratelimit.Build(configs)
	for _, c := range configs {
		err = errors.Join(err, ratelimit.CheckStars(c.Descriptors))
		r.noteOptions(source, c.Descriptors)
	}
	if err != nil {
		for line := range strings.Lines(err.Error()) {
			r.note(leftOut, source, "%s", line)
		}
	}
	r.note(differs, "envoyproxy/ratelimit", "a denied call charges no limit, and a call charges each counter once: set charge: Always for costs after the response")
	r.note(differs, "envoyproxy/ratelimit", "a limit also applies to descriptors with further entries, or with another order of entries")
	limits := map[string][]v1alpha1.Limit{}
	for _, rule := range tree.Rules {
		if len(rule.Replaces) > 0 {
			r.note(leftOut, source, "replaces of %s: the replaced limits still apply, so exclude these clients with when", rule)
		}
		if rule.Unlimited {
			r.note(differs, source, "%s is unlimited, so it has no limit in the policy", rule)
			continue
		}
		limits[rule.Domain] = append(limits[rule.Domain], limitOfRule(rule))
	}
	for _, domain := range slices.Sorted(maps.Keys(limits)) {
		if validDomain.MatchString(domain) {
			r.add(source, namespace, domain, domain, limits[domain])
		} else if other := r.add(source, namespace, domain, "", limits[domain]); other != "" {
			r.note(toDo, source, "a policy cannot have the domain %q: let Envoy ask for %s", domain, other)
		}
	}
	return nil
}

func (r *Result) noteOptions(source string, descriptors []ratelimit.Descriptor) {
	for _, d := range descriptors {
		if d.DetailedMetric || d.ValueToMetric {
			r.note(leftOut, source, "detailed_metric and value_to_metric: no metric has the values of clients, but the console shows the busiest")
		}
		if d.QuotaMode {
			r.note(differs, source, "quota_mode becomes mode: Shadow, without dynamic metadata")
		}
		r.noteOptions(source, d.Descriptors)
	}
}

func entry(key string) v1alpha1.Expression { return expression("descriptor[%s]", quote(key)) }

func limitOfRule(rule *ratelimit.Rule) v1alpha1.Limit {
	l := v1alpha1.Limit{
		Name: rule.String(), Algorithm: v1alpha1.AlgorithmFixedWindow, Sharing: v1alpha1.SharingExact,
		Rate: v1alpha1.Rate{Requests: int64(rule.RequestsPerUnit), Per: periods[rule.Unit]},
	}
	if rule.Name != "" {
		l.Name = rule.Name
	}
	if rule.Shadow {
		l.Mode = v1alpha1.ModeShadow
	}
	seen := map[string]int{}
	for _, n := range rule.Path {
		value := entry(n.Key)
		if i := seen[n.Key]; i > 0 {
			value = expression("(size(descriptor.values(%[1]s)) > %[2]d ? descriptor.values(%[1]s)[%[2]d] : '')", quote(n.Key), i)
			l.When = append(l.When, expression("size(descriptor.values(%s)) > %d", quote(n.Key), i))
		}
		seen[n.Key]++
		l.When = append(l.When, conditionsOf(n, value)...)
		if n.IdentifiesClient() {
			l.Key = append(l.Key, value)
		}
	}
	if rule.RequestsPerUnit == 0 {
		l.Rate.Requests, l.Key = 1, append(l.Key, entry(rule.Path[0].Key))[:max(1, len(l.Key))]
		l.Overrides = []v1alpha1.Override{{Key: slices.Repeat([]v1alpha1.KeyPattern{"*"}, len(l.Key)), Deny: true}}
	}
	return l
}

// conditionsOf returns when the value of an entry leads to a node, and not to one that has priority.
func conditionsOf(n *ratelimit.Node, value v1alpha1.Expression) (all []v1alpha1.Expression) {
	const perList = 16 // so that an expression is not too long
	prefix, isPattern := n.Prefix()
	if n.Value != "" && !isPattern {
		return append(all, expression("%s == %s", value, quote(n.Value)))
	}
	if isPattern {
		all = append(all, expression("%s.startsWith(%s)", value, quote(prefix)))
	}
	var exact []string
	place := slices.Index(n.Parent.Children, n)
	for i, other := range n.Parent.Children {
		switch otherPrefix, otherIsPattern := other.Prefix(); {
		case other.Key != n.Key || other.Value == "":
		case !otherIsPattern && strings.HasPrefix(other.Value, prefix):
			exact = append(exact, quote(other.Value))
		case otherIsPattern && (!isPattern || i < place):
			all = append(all, expression("!%s.startsWith(%s)", value, quote(otherPrefix)))
		}
	}
	for list := range slices.Chunk(exact, perList) {
		all = append(all, expression("!(%s in [%s])", value, strings.Join(list, ", ")))
	}
	return all
}

type ratelimitSource struct{}

func (r *Result) finishRatelimit() {}

func isRatelimit(text []byte) bool { return regexp.MustCompile(`(?m)^descriptors:`).Match(text) }
