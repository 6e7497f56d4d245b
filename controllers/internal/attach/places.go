package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// place is a rule of a route at a Gateway of Envoy Gateway or Istio, with the settings that apply to its requests.
type place struct {
	route    *Route
	index    int    // of the rule
	listener string // "" unless the listeners of the Gateway have settings of their own
	settings []*Setting
}

// String returns the place as messages name it.
func (at *place) String() string {
	text := fmt.Sprintf("spec.rules[%d] of %s", at.index, at.route.Key)
	if at.listener != "" {
		text += " at the listener " + at.listener
	}
	return text
}

func (at *place) rule() *Rule { return &at.route.Rules[at.index] }

// find returns the first setting that meets a condition, or nil.
func (at *place) find(condition func(*Setting) bool) *Setting {
	if i := slices.IndexFunc(at.settings, condition); i >= 0 {
		return at.settings[i]
	}
	return nil
}

// remover returns the setting that removes a header early, or nil.
func (at *place) remover(header string) *Setting {
	return at.find(func(s *Setting) bool { return s.removes(header) })
}

func (at *place) sets(header string) bool {
	return at.find(func(s *Setting) bool { return s.sets(header) }) != nil
}

func (at *place) setsFromClaim(header string) bool {
	return at.find(func(s *Setting) bool { return slices.Contains(slices.Concat(s.ByIssuer...), header) }) != nil
}

func (at *place) maySetAny() bool {
	return at.find(func(s *Setting) bool { return s.MaySetAny }) != nil
}

// controls reports whether a setting keeps the client's own value of a header from the enforcers.
func (at *place) controls(header string) bool { return at.sets(header) || at.remover(header) != nil }

// settingIndex finds the settings of an object.
type settingIndex struct {
	byTarget  map[Key][]attachedSetting
	selecting map[string][]*Setting // those with selectors, by the kind that they select
}

// attachedSetting is a Setting of an object, or of its listener or rule with the name section.
type attachedSetting struct {
	*Setting
	section string
}

func newSettingIndex(all map[string]Objects[Setting]) *settingIndex {
	index := &settingIndex{byTarget: map[Key][]attachedSetting{}, selecting: map[string][]*Setting{}}
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		for _, name := range sortedNames(all[kind].Items) {
			s := all[kind].Items[name]
			for _, t := range s.Targets {
				key := Key{t.Kind, s.Namespace, t.Name}
				index.byTarget[key] = append(index.byTarget[key], attachedSetting{s, t.SectionName})
			}
			for _, selector := range s.Selectors {
				index.selecting[selector.Kind] = append(index.selecting[selector.Kind], s)
			}
		}
	}
	return index
}

// of returns the settings of an object with some labels.
func (x *settingIndex) of(object Key, itsLabels labels.Set) []attachedSetting {
	all := slices.Clone(x.byTarget[object])
	for _, s := range x.selecting[object.Kind] {
		selects := func(selector SettingSelector) bool {
			from := cmp.Or(gatewayv1.FromNamespaces(selector.Namespaces.From), gatewayv1.NamespacesFromSame)
			if selector.Kind != object.Kind || from == gatewayv1.NamespacesFromSame && s.Namespace != object.Namespace {
				return false
			}
			parsed, err := metav1.LabelSelectorAsSelector(&selector.LabelSelector)
			return err == nil && parsed.Matches(itsLabels)
		}
		if slices.ContainsFunc(s.Selectors, selects) {
			all = append(all, attachedSetting{Setting: s})
		}
	}
	return all
}

// mayMatchPodsIn returns the settings whose selectors may match the pods of a Gateway in a namespace, if their labels are not known.
func (x *settingIndex) mayMatchPodsIn(namespace string) (all []attachedSetting) {
	for _, s := range x.selecting[KindGateway] {
		if s.Namespace == namespace || s.Namespace == istioRootNamespace {
			all = append(all, attachedSetting{Setting: s})
		}
	}
	return all
}

// ofListenersIn returns the settings of a ListenerSet as those of its listeners. A listener's own replace those of the set.
func (x *settingIndex) ofListenersIn(set *ListenerSet, name types.NamespacedName) (all []attachedSetting) {
	ofSet := x.of(Key{kindListenerSet, name.Namespace, name.Name}, set.Labels)
	for _, l := range set.Listeners {
		section := strings.TrimPrefix(string(l.Name), name.String()+"/")
		for _, s := range inForce(ofSet, section, nil, "") {
			all = append(all, attachedSetting{s, string(l.Name)})
		}
	}
	return all
}

// settingsOf returns the settings of a Gateway and of its listeners.
func (p *pass) settingsOf(g *gateway) []attachedSetting {
	if g.settings != nil {
		return *g.settings
	}
	ofPods := labels.Merge(g.object.Labels, labels.Set{gatewayv1.GatewayNameLabelKey: g.Name.Name})
	all := p.settings.of(gatewayKey(g.Name), ofPods)
	if g.implementation == istio && g.isDeployedByHand() {
		all = append(all, p.settings.mayMatchPodsIn(g.Name.Namespace)...)
	}
	for _, name := range sortedNames(p.ListenerSets.Items) {
		if set := p.ListenerSets.Items[name]; set.Gateway == g.Name {
			all = append(all, p.settings.ofListenersIn(set, name)...)
		}
	}
	g.settings = new(slices.DeleteFunc(all, g.ignores))
	return *g.settings
}

// ignores reports whether a setting belongs to another implementation.
func (g *gateway) ignores(s attachedSetting) bool {
	return (s.Kind == KindRequestAuthentication) != (g.implementation == istio)
}

// placesOf returns the places of some routes at a Gateway. With a name, it returns only that rule.
func (p *pass) placesOf(g *gateway, routes []*Route, rule string) (all []place) {
	ofGateway := p.settingsOf(g)
	for _, r := range routes {
		ofRoute := slices.DeleteFunc(p.settings.of(r.Key, r.Labels), g.ignores)
		for _, listener := range g.distinctListeners(r, ofGateway) {
			for i := range r.Rules {
				if rule != "" && r.Rules[i].Name != rule {
					continue
				}
				settings := append(inForce(ofGateway, listener, ofRoute, r.Rules[i].Name), p.routeFiltersOf(&r.Rules[i])...)
				all = append(all, place{r, i, listener, settings})
			}
		}
	}
	return all
}

// distinctListeners returns the listeners of a route that have settings of their own, and one of the others. If no listener
// of the Gateway has any, it returns only "".
func (g *gateway) distinctListeners(r *Route, ofGateway []attachedSetting) (names []string) {
	if !slices.ContainsFunc(ofGateway, func(s attachedSetting) bool { return s.section != "" }) {
		return []string{""}
	}
	hasPlain := false
	for _, l := range g.listenersOf(r) {
		isPlain := !slices.ContainsFunc(ofGateway, func(s attachedSetting) bool { return s.section == string(l.Name) })
		if !isPlain || !hasPlain {
			names = append(names, string(l.Name))
		}
		hasPlain = hasPlain || isPlain
	}
	return names
}

// routesAt returns the routes that a Gateway has accepted.
func (p *pass) routesAt(g *gateway) []*Route {
	return slices.DeleteFunc(slices.Clone(p.routes), func(r *Route) bool { return !slices.Contains(r.Attached, g.Name) })
}

// claimHeadersAt returns the headers that come from a claim at any place of a Gateway, each with a setting that sets it.
func (p *pass) claimHeadersAt(g *gateway) map[string]*Setting {
	if g.claimHeaders != nil {
		return g.claimHeaders
	}
	g.claimHeaders = map[string]*Setting{}
	for _, at := range p.placesOf(g, p.routesAt(g), "") {
		for _, s := range at.settings {
			for _, header := range slices.Concat(s.ByIssuer...) {
				g.claimHeaders[header] = s
			}
		}
	}
	return g.claimHeaders
}

// inForce returns the settings for a rule of a route at a listener. Of Envoy Gateway's policies with one kind, only
// those of the narrowest target count, unless they merge.
func inForce(ofGateway []attachedSetting, listener string, ofRoute []attachedSetting, rule string) (all []*Setting) {
	replaced := map[string]bool{} // by kind
	add := func(candidates []attachedSetting, section string) {
		first := len(all)
		for _, s := range candidates {
			if s.section == section && !replaced[s.Kind] && !slices.Contains(all, s.Setting) {
				all = append(all, s.Setting)
			}
		}
		for _, s := range all[first:] {
			replaced[s.Kind] = !s.Merges && s.Kind != KindRequestAuthentication
		}
	}
	add(ofRoute, rule)
	add(ofRoute, "")
	add(ofGateway, listener)
	add(ofGateway, "")
	return all
}

// routeFiltersOf returns the HTTPRouteFilters of a rule. The filters of its backends run after the enforcers are asked.
func (p *pass) routeFiltersOf(rule *Rule) (all []*Setting) {
	for _, name := range rule.RouteFilters {
		if s := p.Settings[KindHTTPRouteFilter].Items[name]; s != nil {
			all = append(all, s)
		}
	}
	return all
}

// unreadableSettings returns why the manager cannot read all settings of a Gateway's implementation.
func (p *pass) unreadableSettings(g *gateway) (problem Problem) {
	for _, kind := range slices.Sorted(maps.Keys(p.Settings)) {
		if (kind == KindRequestAuthentication) == (g.implementation == istio) {
			problem = cmp.Or(problem, p.Settings[kind].unreadable())
		}
	}
	return problem
}
