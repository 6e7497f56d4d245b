package suggest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/source/files"
)

// maxSmall is the highest limit that gets sharing Exact. In mode Shadow no limit asks its owner, and Gossip is imprecise for
// up to 3 requests per enforcer. So this suits pools of up to 10.
const maxSmall = 30

// manifest returns the policy with some limits as YAML. Every text of the user is a quoted string, in which the escapes
// of Go mean the same in YAML. It has no text from the log: a key may be a secret, and the file goes into a repository.
func (o *Options) manifest(limits counts) string {
	var out strings.Builder
	fmt.Fprintf(&out, "apiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata:\n  name: %q\n", o.Name)
	if o.Namespace != "" {
		fmt.Fprintf(&out, "  namespace: %q\n", o.Namespace)
	}
	out.WriteString("spec:\n")
	if o.Domain != "" {
		fmt.Fprintf(&out, "  domain: %q\n", o.Domain)
	}
	if t := o.Target; t != nil {
		fmt.Fprintf(&out, "  targetRefs:\n  - group: gateway.networking.k8s.io\n    kind: %q\n    name: %q\n", t.Kind, t.Name)
		if t.Rule != "" {
			fmt.Fprintf(&out, "    sectionName: %q\n", t.Rule)
		}
	}
	out.WriteString("  limits:\n")
	for i, requests := range limits {
		if requests == 0 {
			continue
		}
		fmt.Fprintf(&out, "  - name: per-%s\n", periods[i].name)
		if len(o.When) > 0 {
			fmt.Fprintf(&out, "    when: %s\n", list(o.When))
		}
		fmt.Fprintf(&out, "    key: %s\n    algorithm: FixedWindow\n    rate: {requests: %d, per: %s}\n", list(o.Key), requests, periods[i].per)
		if requests <= maxSmall {
			out.WriteString("    sharing: Exact # so that mode Shadow counts this small limit precisely too\n")
		}
		out.WriteString("    mode: Shadow\n")
	}
	return out.String()
}

// list returns some texts as a sequence of YAML.
func list(texts []string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = strconv.Quote(text)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// heading returns the comment above the policy.
func (r *Result) heading() string {
	const layout = "2006-01-02 15:04:05"
	return fmt.Sprintf(`# Suggested for the requests from %s to %s UTC, with --headroom %v.
# With these limits together, %d of %d clients have no denied request in that log.
# Other days differ, and so may a pool near a limit. So begin in mode Shadow, which denies nothing.
# Watch WOULD-DENY/S in kubectl get rlp, and then write mode: Enforce.
`, r.Log.First.Format(layout), r.Log.Last.Format(layout), r.Chosen().Headroom, r.Clients-r.DeniedClients, r.Clients)
}

// hopsComment returns a further line for the heading if the clients' addresses came from X-Forwarded-For.
func (m *measurement) hopsComment() string {
	if m.log.TrustedHops == 0 || !m.limit.Lookups().Uses(expression.SourceAddress) {
		return ""
	}
	return fmt.Sprintf("# The log was read with --trusted-hops %d. Enforcers must see the same addresses: for a Gateway, set gateways[].trustedHops of its pool.\n", m.log.TrustedHops)
}

// domainComment returns a further line for the heading if the policy has the default domain, which nothing else shows.
func (o *Options) domainComment() string {
	if o.Domain != "" || o.Target != nil {
		return ""
	}
	return fmt.Sprintf("# Your proxy must ask for the domain %s.%s, or WOULD-DENY/S stays at 0. --domain sets another.\n",
		cmp.Or(o.Namespace, "NAMESPACE"), o.Name)
}

// compile checks the policy as the API server and the manager would, and returns it with one limit that names its clients.
func (o *Options) compile(ctx context.Context) (*policy.Snapshot, error) {
	if err := o.checkExpressions(); err != nil {
		return nil, err
	}
	checked, err := files.Parse(ctx, "the policy", []byte(o.manifest(counts{1, 1, 1})))
	if err != nil {
		return nil, fmt.Errorf("the flags give an invalid policy:\n%w", err)
	}
	p := checked.Document.Policies[0]
	for i := range p.Targets {
		p.Targets[i].Rule = "" // a log names no rules, so the whole route counts
	}
	first := p.Limits[0]
	first.KeyVisibility = policy.KeyPlain
	p.Limits = []policy.Limit{first}
	return policy.Compile(policy.New(checked.Document.Pool, []policy.Policy{p}))
}

// checkExpressions returns the errors in Key and When, each with its flag and its position.
func (o *Options) checkExpressions() error {
	flags := map[string]string{"spec.limits[0].key": "--key", "spec.limits[0].when": "--when"}
	for i, source := range o.Key {
		flags[fmt.Sprintf("spec.limits[0].key[%d]", i)] = "--key " + strconv.Quote(source)
	}
	for i, source := range o.When {
		flags[fmt.Sprintf("spec.limits[0].when[%d]", i)] = "--when " + strconv.Quote(source)
	}
	l := policy.Limit{Name: "l", Key: o.Key, When: o.When, Algorithm: policy.FixedWindow, Rate: policy.Rate{Requests: 1, Per: "1s"}}
	var all []error
	for _, e := range policy.Errors(policy.CompilePolicy(&policy.Policy{Domain: "d", Limits: []policy.Limit{l}})) {
		if flag, ok := flags[e.Field]; ok {
			e.Field = flag
		}
		all = append(all, errors.New(e.Detail()))
	}
	return errors.Join(all...)
}
