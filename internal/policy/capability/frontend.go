package capability

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// FrontEnd is a way to ask an enforcer.
type FrontEnd struct {
	Name  string // for flags and test files
	Title string // for sentences

	// Gives has the features that it always gives. Setup has those that it can give, each with what to do for that.
	Gives Feature
	Setup map[Feature]string

	// Attaches means that policies with targetRefs apply to its calls.
	Attaches bool

	// Skips has the features for which a limit does not apply at all.
	Skips Feature

	// ListClaims are the claims whose words arrive as a list, so that expressions see commas in place of spaces.
	ListClaims []string
}

// Names returns those of all front ends.
func Names() (names []string) {
	for _, e := range FrontEnds() {
		names = append(names, e.Name)
	}
	return names
}

// Find returns the front end with a name.
func Find(name string) (*FrontEnd, error) {
	if i := slices.Index(Names(), name); i >= 0 {
		return FrontEnds()[i], nil
	}
	return nil, fmt.Errorf("%.40q is no front end: write one of %s; nginx, HAProxy and Caddy use %s", name, strings.Join(Names(), ", "), ForwardAuth.Name)
}

// SeesBodies reports whether the front end reads the bodies of requests itself. Such a front end also refuses every invalid
// cost. e may be nil.
func (e *FrontEnd) SeesBodies() bool { return e != nil && e.Gives.Has(Body) }

// Lacks returns those of some features that no setup of the front end gives.
func (e *FrontEnd) Lacks(needs Feature) (lacks Feature) {
	for f := range (needs &^ e.Gives).All() {
		if e.Setup[f] == "" {
			lacks |= f
		}
	}
	return lacks
}

// Explain says what it means for a limit that its calls come without a feature, and what to do.
func (e *FrontEnd) Explain(limit string, f Feature) string {
	w := f.wording()
	effect := w.effect
	if e.Skips.Has(f) {
		effect = "it does not apply there"
	}
	remedy := w.instead + ", or use " + alternatives(f)
	if setup := e.setup(f); setup != "" {
		remedy = setup + ", or " + w.instead
	}
	return fmt.Sprintf("limit %s %s, but its calls through %s %s, so %s: %s", limit, w.limit, e.Title, w.calls, effect, remedy)
}

// alternatives lists the front ends that can give a feature.
func alternatives(f Feature) string {
	var titles []string
	for _, e := range FrontEnds() {
		if e.Lacks(f) == 0 {
			titles = append(titles, e.Title)
		}
	}
	last := len(titles) - 1
	return strings.Join(titles[:last], ", ") + " or " + titles[last]
}

// Setups says what to do for a feature at each front end that needs a setup for it.
func Setups(f Feature) string {
	var all []string
	for _, e := range FrontEnds() {
		if setup := e.setup(f); setup != "" {
			all = append(all, setup)
		}
	}
	return strings.Join(slices.Compact(all), ", or ")
}

// setup returns the entry of Setup without its markup.
func (e *FrontEnd) setup(f Feature) string { return strings.ReplaceAll(e.Setup[f], "`", "") }

// AnyGateway returns a front end with the claims that all Gateways turn into lists, for when the Gateway is not known.
func AnyGateway() *FrontEnd {
	onlyOne := func(claim string) bool { return !slices.Contains(Istio.ListClaims, claim) }
	return &FrontEnd{ListClaims: slices.DeleteFunc(slices.Clone(EnvoyGateway.ListClaims), onlyOne)}
}

// Deliver returns the claims of a token as the front end passes them on. It does not change its argument.
func (e *FrontEnd) Deliver(claims map[string]any) map[string]any {
	claims = maps.Clone(claims)
	for _, name := range e.ListClaims {
		if text, isText := claims[name].(string); isText {
			var words []any
			for word := range strings.FieldsSeq(text) {
				words = append(words, word)
			}
			claims[name] = words
		}
	}
	return claims
}
