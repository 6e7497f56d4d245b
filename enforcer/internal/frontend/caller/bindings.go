package caller

import (
	"crypto/x509"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/enforcer/internal/frontend/token"
)

// namespaces is a set of namespaces. With v1alpha1.EveryNamespace it has all.
type namespaces map[string]bool

func (n namespaces) has(namespace string) bool { return n[v1alpha1.EveryNamespace] || n[namespace] }

// Bindings say which namespaces callers may use, as spec.callers of an EnforcerPool does. They are
// immutable. The zero value has none.
type Bindings struct {
	accounts     map[token.Account]namespaces
	certificates map[string]namespaces
}

// ParseBindings parses the values of --callers: serviceaccount:NAMESPACE/NAME=NAMESPACES or
// certificate:NAME=NAMESPACES. One value may have several, separated by spaces.
func ParseBindings(values []string) (Bindings, error) {
	b := Bindings{map[token.Account]namespaces{}, map[string]namespaces{}}
	for text := range strings.FieldsSeq(strings.Join(values, " ")) {
		if !b.add(text) {
			return Bindings{}, fmt.Errorf("%q: write serviceaccount:NAMESPACE/NAME=NAMESPACES or certificate:NAME=NAMESPACES, with namespaces such as shop,blog or *", text)
		}
	}
	return b, nil
}

// add adds one binding, and reports whether it is valid.
func (b Bindings) add(text string) bool {
	at := strings.LastIndexByte(text, '=') // a URI may have one too
	if at < 0 {
		return false
	}
	kind, name, _ := strings.Cut(text[:at], ":")
	var set namespaces
	switch kind {
	case "serviceaccount":
		var a token.Account
		a.Namespace, a.Name, _ = strings.Cut(name, "/")
		if !isNamespace(a.Namespace) || a.Name == "" {
			return false
		}
		set = setOf(b.accounts, a)
	case "certificate":
		if name == "" {
			return false
		}
		set = setOf(b.certificates, name)
	default:
		return false
	}
	for namespace := range strings.SplitSeq(text[at+1:], ",") {
		if namespace != v1alpha1.EveryNamespace && !isNamespace(namespace) {
			return false
		}
		set[namespace] = true
	}
	return true
}

func isNamespace(name string) bool { return len(validation.IsDNS1123Label(name)) == 0 }

func setOf[K comparable](all map[K]namespaces, key K) namespaces {
	if all[key] == nil {
		all[key] = namespaces{}
	}
	return all[key]
}

// HasAccounts reports whether a binding is for a ServiceAccount.
func (b Bindings) HasAccounts() bool { return len(b.accounts) > 0 }

// HasCertificates reports whether a binding is for a certificate.
func (b Bindings) HasCertificates() bool { return len(b.certificates) > 0 }

// certificate is a verified client certificate.
type certificate struct {
	names      []string
	namespaces namespaces // of all its names; empty if none has a binding
}

func (b Bindings) certificateOf(leaf *x509.Certificate) *certificate {
	c := &certificate{namespaces: namespaces{}}
	for _, uri := range leaf.URIs {
		c.names = append(c.names, uri.String())
	}
	c.names = append(c.names, leaf.DNSNames...)
	for _, name := range c.names {
		for namespace := range b.certificates[name] {
			c.namespaces[namespace] = true
		}
	}
	return c
}
