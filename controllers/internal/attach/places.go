package attach

import (
	"cmp"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// istioRootNamespace is the default of the namespace whose objects apply to the whole mesh.
const istioRootNamespace = "istio-system"

// place is a rule of a route at a Gateway of Envoy Gateway or Istio, with the settings that apply to its requests.
type place struct {
	route    *Route
	index    int // of the rule
	settings []*Setting
}

func (at *place) rule() *Rule { return &at.route.Rules[at.index] }

// settingIndex finds the settings of an object.
type settingIndex struct {
	byTarget  map[Key][]attachedSetting
	selecting []*Setting // those with selectors
}

// attachedSetting is a Setting of an object, or of its listener or rule with the name section.
type attachedSetting struct {
	*Setting
	section string
}

func newSettingIndex(all map[string]Objects[Setting]) *settingIndex {
	index := &settingIndex{byTarget: map[Key][]attachedSetting{}}
	for _, kind := range slices.Sorted(maps.Keys(all)) {
		for _, name := range sortedNames(all[kind].Items) {
			s := all[kind].Items[name]
			for _, t := range s.Targets {
				key := Key{t.Kind, s.Namespace, t.Name}
				index.byTarget[key] = append(index.byTarget[key], attachedSetting{s, t.SectionName})
			}
			if len(s.Selectors) > 0 {
				index.selecting = append(index.selecting, s)
			}
		}
	}
	return index
}

// of returns the settings of an object with some labels.
func (x *settingIndex) of(object Key, itsLabels labels.Set) []attachedSetting {
	all := slices.Clone(x.byTarget[object])
	for _, s := range x.selecting {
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

// placesOf returns the places of some routes at a Gateway. With a name, it returns only that rule.
func (p *pass) placesOf(g *gateway, routes []*Route, rule string) (all []place) {
	ofGateway := slices.Concat(
		p.settings.of(gatewayKey(g.Name), labels.Merge(g.object.Labels, labels.Set{gatewayv1.GatewayNameLabelKey: g.Name.Name})),
		p.settings.byTarget[Key{kindGatewayClass, istioRootNamespace, string(g.object.Spec.GatewayClassName)}],
	)
	for _, r := range routes {
		ofRoute := p.settings.of(r.Key, r.Labels)
		for i := range r.Rules {
			if rule != "" && r.Rules[i].Name != rule {
				continue
			}
			settings := slices.Concat(inForce(ofGateway, r.Sections[g.Name], ofRoute, r.Rules[i].Name), p.routeFiltersOf(&r.Rules[i]))
			isForeign := func(s *Setting) bool { return (s.Kind == KindRequestAuthentication) != (g.implementation == istio) }
			all = append(all, place{r, i, slices.DeleteFunc(settings, isForeign)})
		}
	}
	return all
}

// routesAt returns the routes that a Gateway has accepted.
func (p *pass) routesAt(g *gateway) []*Route {
	return slices.DeleteFunc(slices.Clone(p.routes), func(r *Route) bool { return !slices.Contains(r.Attached, g.Name) })
}

// claimHeadersAt returns the headers that come from a claim at any place of a Gateway, each with a setting that says so.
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

// inForce returns the settings for a rule of a route that is attached to some listeners, where "" stands for all. Of Envoy
// Gateway's policies with one kind, only those of the narrowest target count, unless they merge.
func inForce(ofGateway []attachedSetting, listeners []string, ofRoute []attachedSetting, rule string) (all []*Setting) {
	replaced := map[string]bool{} // by kind
	add := func(candidates []attachedSetting, applies func(section string) bool) {
		first := len(all)
		for _, s := range candidates {
			if applies(s.section) && !replaced[s.Kind] {
				all = append(all, s.Setting)
			}
		}
		for _, s := range all[first:] {
			replaced[s.Kind] = !s.Merges && s.Kind != KindRequestAuthentication
		}
	}
	isWhole := func(section string) bool { return section == "" }
	add(ofRoute, func(section string) bool { return section != "" && section == rule })
	add(ofRoute, isWhole)
	add(ofGateway, func(section string) bool {
		return section != "" && (slices.Contains(listeners, section) || slices.Contains(listeners, ""))
	})
	add(ofGateway, isWhole)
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
