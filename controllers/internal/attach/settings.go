package attach

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// The kinds of Setting. The last one is Istio's, and the others are those of Envoy Gateway.
const (
	KindSecurityPolicy        = "SecurityPolicy"
	KindClientTrafficPolicy   = "ClientTrafficPolicy"
	KindEnvoyExtensionPolicy  = "EnvoyExtensionPolicy"
	KindHTTPRouteFilter       = "HTTPRouteFilter"
	KindRequestAuthentication = "RequestAuthentication"
)

// istioRootNamespace is the default of the namespace whose objects apply to the whole mesh.
const istioRootNamespace = "istio-system"

// Setting is an object that makes Envoy change a request before it asks the enforcers. Names of headers are in lower case.
type Setting struct {
	Key
	Targets   []SettingTarget
	Selectors []SettingSelector
	Merges    bool // with the SecurityPolicy of a wider target, instead of replacing it

	Sets       []string      // headers that it gives a value of its own, whatever the client sends
	ByIssuer   [][]string    // for each issuer of tokens, those of Sets that come from its claims
	MaySetAny  bool          // it runs code that the manager cannot read
	Removes    []HeaderMatch // headers that it removes before anything else runs
	Hides      []Hidden
	ListClaims []string // see capability.FrontEnd
}

func (s *Setting) sets(header string) bool { return slices.Contains(s.Sets, header) }

func (s *Setting) removes(header string) bool {
	return slices.ContainsFunc(s.Removes, func(m HeaderMatch) bool { return m.matches(header) })
}

// HeaderMatch selects headers by their names.
type HeaderMatch struct {
	Type  string `json:"type"` // Prefix, Suffix, RegularExpression, or else the whole name
	Value string `json:"value"`
}

func (m HeaderMatch) matches(header string) bool {
	switch value := strings.ToLower(m.Value); m.Type {
	case "Prefix":
		return strings.HasPrefix(header, value)
	case "Suffix":
		return strings.HasSuffix(header, value)
	case "RegularExpression":
		matches, _ := regexp.MatchString("^(?:"+m.Value+")$", header) // Envoy Gateway rejects an invalid one
		return matches
	default:
		return header == value
	}
}

// SettingTarget is an entry of targetRefs.
type SettingTarget struct {
	Kind        string `json:"kind"`
	Name        string `json:"name"`
	SectionName string `json:"sectionName"`
}

// SettingSelector selects targets by their labels.
type SettingSelector struct {
	metav1.LabelSelector `json:",inline"`

	Kind       string `json:"kind"`
	Namespaces struct {
		From string `json:"from"` // "" means Same
	} `json:"namespaces"`
}

// Hidden is a value that a Setting takes from a request, after it has done its own work.
type Hidden struct {
	expression.Lookup
	How, Remedy string
}

// settingSpec has the fields of all kinds that change a request. No two kinds use a name for different things.
type settingSpec struct {
	TargetRef       *SettingTarget        `json:"targetRef"`
	TargetRefs      []SettingTarget       `json:"targetRefs"`
	TargetSelectors []SettingSelector     `json:"targetSelectors"`
	Selector        *metav1.LabelSelector `json:"selector"`
	MergeType       string                `json:"mergeType"`

	APIKeyAuth apiKeyAuth `json:"apiKeyAuth"`
	BasicAuth  struct {
		ForwardUsernameHeader string `json:"forwardUsernameHeader"`
	} `json:"basicAuth"`
	JWT struct {
		Providers []struct {
			ClaimToHeaders []claimToHeader `json:"claimToHeaders"`
		} `json:"providers"`
	} `json:"jwt"`
	OIDC    map[string]any `json:"oidc"`
	ExtAuth map[string]any `json:"extAuth"`

	Headers             headerSettings      `json:"headers"`
	CredentialInjection credentialInjection `json:"credentialInjection"`
	JWTRules            []jwtRule           `json:"jwtRules"`
}

type headerSettings struct {
	EarlyRequestHeaders struct {
		gatewayv1.HTTPHeaderFilter `json:",inline"`

		RemoveOnMatch []HeaderMatch `json:"removeOnMatch"`
	} `json:"earlyRequestHeaders"`
	WithUnderscoresAction string `json:"withUnderscoresAction"`
}

type apiKeyAuth struct {
	ExtractFrom []struct {
		Headers []string `json:"headers"`
		Params  []string `json:"params"`
		Cookies []string `json:"cookies"`
	} `json:"extractFrom"`
	ForwardClientIDHeader string `json:"forwardClientIDHeader"`
	Sanitize              bool   `json:"sanitize"`
}

type claimToHeader struct {
	Header string `json:"header"`
}

type credentialInjection struct {
	Header    string `json:"header"`
	Overwrite bool   `json:"overwrite"`
}

type jwtRule struct {
	FromHeaders []struct {
		Name string `json:"name"`
	} `json:"fromHeaders"`
	FromParams            []string        `json:"fromParams"`
	FromCookies           []string        `json:"fromCookies"`
	ForwardOriginalToken  bool            `json:"forwardOriginalToken"`
	OutputPayloadToHeader string          `json:"outputPayloadToHeader"`
	OutputClaimToHeaders  []claimToHeader `json:"outputClaimToHeaders"`
	SpaceDelimitedClaims  []string        `json:"spaceDelimitedClaims"`
}

// SettingOf reads an object with a kind of Setting. If its controller has rejected it, it gets no targets.
func SettingOf(u *unstructured.Unstructured) (*Setting, error) {
	var object struct {
		Spec   settingSpec            `json:"spec"`
		Status gatewayv1.PolicyStatus `json:"status"`
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &object); err != nil {
		return nil, err
	}
	s := &Setting{Key: Key{u.GetKind(), u.GetNamespace(), u.GetName()}}
	spec := &object.Spec
	if !isRejected(object.Status) {
		s.readTargets(spec)
	}
	s.MaySetAny = s.Kind == KindEnvoyExtensionPolicy || spec.ExtAuth != nil || spec.OIDC != nil
	s.readAPIKeys(spec.APIKeyAuth)
	s.addSet(spec.BasicAuth.ForwardUsernameHeader)
	for _, provider := range spec.JWT.Providers {
		s.addIssuer(provider.ClaimToHeaders)
	}
	s.readHeaders(&spec.Headers)
	s.readInjection(spec.CredentialInjection)
	for i := range spec.JWTRules {
		s.readJWTRule(&spec.JWTRules[i])
	}
	return s, nil
}

func isRejected(status gatewayv1.PolicyStatus) bool {
	accepts := func(a gatewayv1.PolicyAncestorStatus) bool {
		return !meta.IsStatusConditionFalse(a.Conditions, v1alpha1.ConditionAccepted)
	}
	return len(status.Ancestors) > 0 && !slices.ContainsFunc(status.Ancestors, accepts)
}

func (s *Setting) readTargets(spec *settingSpec) {
	s.Targets = spec.TargetRefs
	if spec.TargetRef != nil {
		s.Targets = append(s.Targets, *spec.TargetRef)
	}
	s.Selectors = spec.TargetSelectors
	s.Merges = spec.MergeType != ""
	if s.Kind == KindRequestAuthentication && len(s.Targets) == 0 {
		pods := SettingSelector{Kind: KindGateway} // they have the labels of their Gateway
		if spec.Selector != nil {
			pods.LabelSelector = *spec.Selector
		}
		if s.Namespace == istioRootNamespace {
			pods.Namespaces.From = string(gatewayv1.NamespacesFromAll)
		}
		s.Selectors = []SettingSelector{pods}
	}
}

func (s *Setting) addSet(header string) {
	if header != "" {
		s.Sets = append(s.Sets, strings.ToLower(header))
	}
}

func (s *Setting) addIssuer(all []claimToHeader) {
	first := len(s.Sets)
	for _, c := range all {
		s.addSet(c.Header)
	}
	s.ByIssuer = append(s.ByIssuer, slices.Clone(s.Sets[first:]))
}

func (s *Setting) addHidden(place expression.Place, names []string, how, remedy string) {
	for _, name := range names {
		if place == expression.Header {
			name = strings.ToLower(name)
		}
		s.Hides = append(s.Hides, Hidden{expression.Lookup{From: place, Name: name}, how, remedy})
	}
}

func (s *Setting) readAPIKeys(auth apiKeyAuth) {
	s.addSet(auth.ForwardClientIDHeader)
	if !auth.Sanitize {
		return
	}
	const how = "removes it with apiKeyAuth.sanitize"
	remedy := "set apiKeyAuth.forwardClientIDHeader, and read that header instead"
	if auth.ForwardClientIDHeader != "" {
		remedy = fmt.Sprintf("read request.headers['%s'] instead", strings.ToLower(auth.ForwardClientIDHeader))
	}
	for _, from := range auth.ExtractFrom {
		s.addHidden(expression.Header, from.Headers, how, remedy)
		s.addHidden(expression.Query, from.Params, how, remedy)
		s.addHidden(expression.Cookie, from.Cookies, how, remedy)
	}
}

func (s *Setting) readHeaders(settings *headerSettings) {
	early := &settings.EarlyRequestHeaders
	s.Removes = early.RemoveOnMatch
	if settings.WithUnderscoresAction == "DropHeader" {
		s.Removes = append(s.Removes, HeaderMatch{"RegularExpression", ".*_.*"})
	}
	for _, h := range early.Set {
		s.addSet(string(h.Name))
	}
	for _, name := range early.Remove {
		s.Removes = append(s.Removes, HeaderMatch{Value: name})
	}
	for _, h := range early.Add {
		if s.removes(strings.ToLower(string(h.Name))) {
			s.addSet(string(h.Name))
		}
	}
}

func (s *Setting) readInjection(injection credentialInjection) {
	if !injection.Overwrite {
		return
	}
	header := injection.Header
	if header == "" {
		header = "authorization"
	}
	s.addHidden(expression.Header, []string{header}, "replaces it with credentialInjection",
		"move the filter to the rule's backendRefs, or read what your authentication sets")
}

func (s *Setting) readJWTRule(rule *jwtRule) {
	s.addIssuer(append(rule.OutputClaimToHeaders, claimToHeader{rule.OutputPayloadToHeader}))
	s.ListClaims = append(s.ListClaims, rule.SpaceDelimitedClaims...)
	if rule.ForwardOriginalToken {
		return
	}
	var headers []string
	for _, h := range rule.FromHeaders {
		headers = append(headers, h.Name)
	}
	parameters := rule.FromParams
	if len(headers)+len(parameters)+len(rule.FromCookies) == 0 { // Envoy's default places
		headers = []string{"authorization"}
		parameters = []string{"access_token"}
	}
	const how, remedy = "removes the token from it", "read jwt['sub'] instead, or set forwardOriginalToken"
	s.addHidden(expression.Header, headers, how, remedy)
	s.addHidden(expression.Query, parameters, how, remedy)
}
