package assemble

import (
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// owners says which namespace a domain belongs to: that in Input.Domains, or else the one that the domain is named
// after, or else that of its oldest policy.
type owners struct {
	pool     string
	reserved map[string]string     // namespaces by the names in Input.Domains
	named    map[string]string     // namespaces by the domains that are named after an existing one
	oldest   map[string]*candidate // oldest policy of each domain that is not reserved
}

// NamespaceIn returns the namespace that a domain is named after, which may not exist. It is "" for a domain without a dot.
func NamespaceIn(domain string) string {
	if namespace, _, found := strings.Cut(domain, "."); found {
		return namespace
	}
	return ""
}

// newOwners returns the owners of the domains of some candidates. A namespace keeps a domain that it has in force, even if it is
// named after another one: otherwise a new namespace api would end the policies of api.example.com.
func (in *Input) newOwners(candidates []*candidate) *owners {
	o := &owners{in.Pool, make(map[string]string, len(in.Domains)), map[string]string{}, map[string]*candidate{}}
	for _, d := range in.Domains {
		o.reserved[d.Name] = d.Namespace
	}
	for _, c := range candidates {
		if v := c.version; v != nil && (NamespaceIn(v.Domain) == v.Namespace || in.Namespaces[NamespaceIn(v.Domain)]) {
			o.named[v.Domain] = NamespaceIn(v.Domain)
		}
	}
	for _, c := range candidates {
		if v := c.last; v != nil && o.named[v.Domain] != "" && c.keeps(v.Domain) {
			o.named[v.Domain] = v.Namespace
		}
	}
	return o
}

// keeps reports whether the version of a candidate still has a domain.
func (c *candidate) keeps(domain string) bool { return c.version != nil && c.version.Domain == domain }

// settle removes the version of a candidate if its domain belongs to another namespace. The candidate keeps its last good
// version if that has another domain. Call it for the oldest policy first.
func (o *owners) settle(c *candidate) {
	if c.version == nil {
		return
	}
	if why := o.conflict(c.version.Domain, c); why != "" {
		c.refuse(why)
		if c.last != nil && o.conflict(c.last.Domain, c) == "" {
			c.version = c.last
		}
	}
	if c.version != nil && o.oldest[c.version.Domain] == nil {
		o.oldest[c.version.Domain] = c
	}
}

// conflict returns why the namespace of c may not use a domain, or "" if it may.
func (o *owners) conflict(domain string, c *candidate) string {
	if entry, namespace := o.reservation(domain); namespace != "" {
		if namespace == c.name.Namespace {
			return ""
		}
		return fmt.Sprintf("the domain %q belongs to namespace %s, by the entry %q in spec.domains of EnforcerPool %s", domain, namespace, entry, o.pool)
	}
	switch namespace := o.named[domain]; {
	case namespace == "", namespace == c.name.Namespace, c.last != nil && c.last.Domain == domain:
	case namespace == NamespaceIn(domain):
		return fmt.Sprintf("the domain %q belongs to namespace %s, like all that begin with %q and are not in spec.domains of EnforcerPool %s", domain, namespace, namespace+".", o.pool)
	default:
		return fmt.Sprintf("the domain %q belongs to namespace %s, which already has it in force, unless spec.domains of EnforcerPool %s names another one", domain, namespace, o.pool)
	}
	if oldest := o.oldest[domain]; oldest != nil && oldest.name.Namespace != c.name.Namespace {
		return fmt.Sprintf("the domain %q belongs to namespace %s, by the older policy %s", domain, oldest.name.Namespace, oldest.name)
	}
	return ""
}

// reservation returns the entry of Input.Domains for a domain: the one with its exact name, or
// else the longest pattern. Without an entry, the namespace is empty.
func (o *owners) reservation(domain string) (entry, namespace string) {
	if len(o.reserved) == 0 {
		return "", ""
	}
	if namespace, ok := o.reserved[domain]; ok {
		return domain, namespace
	}
	for end := len(domain); end >= 0; end-- {
		pattern := domain[:end] + "*"
		if namespace, ok := o.reserved[pattern]; ok {
			return pattern, namespace
		}
	}
	return "", ""
}

// refuse removes the version of c, because its domain belongs to another namespace.
func (c *candidate) refuse(why string) {
	if c.outcome.Accepted() {
		remedy := ": use another domain"
		if len(c.version.Targets) > 0 {
			remedy = ": a policy with targetRefs needs its default domain too, so rename the policy, or have the domain added to spec.domains of the pool"
		}
		c.outcome.Reason = v1alpha1.ReasonDomainConflict
		c.outcome.Message = why + remedy
	} else {
		c.outcome.Cause = c.outcome.Message
		c.outcome.Message = fmt.Sprintf("%s; generation %d is no longer in force: %s", c.outcome.Message, c.version.Generation, why)
	}
	c.version = nil
}
