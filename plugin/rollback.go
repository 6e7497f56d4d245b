package plugin

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"text/tabwriter"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// Blockers lists the policies, pools and Gateways of a cluster that use something which an earlier release lacks. It returns an error
// if there are any.
type Blockers struct {
	Release string // such as 0.4
}

// earlierRelease is a release to which a cluster can go back.
type earlierRelease struct {
	name    string
	version int // the highest version of the policy document that it reads
}

// The releases that Blockers knows.
var (
	release03 = earlierRelease{"0.3", 8}
	release04 = earlierRelease{"0.4", 12}
	release05 = earlierRelease{"0.5", 14}
	release06 = earlierRelease{"0.6", 15}
	release07 = earlierRelease{"0.7", 16}
	release08 = earlierRelease{"0.8", 16}
	release09 = earlierRelease{"0.9", 16}
)

func (r earlierRelease) precedes(o earlierRelease) bool { return r.version < o.version }

// blocker is a part of an object that an earlier release lacks.
type blocker struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Uses      string `json:"uses"`
}

func (c Blockers) run(ctx context.Context, o *Options) error {
	release, err := findRelease(c.Release)
	if err != nil {
		return err
	}
	if len(o.Enforcers) > 0 {
		return errors.New("the objects come from the API server: remove --enforcer")
	}
	all, err := release.blockers(ctx, o)
	if err != nil {
		return err
	}
	if o.Output == outputJSON {
		err = o.writeJSON(map[string]any{"blockers": all})
	} else {
		_, err = fmt.Fprint(o.Out, release.text(all))
	}
	if err == nil && len(all) > 0 {
		return fmt.Errorf("release %s would ignore or reject these: remove them, and run this command again, because a policy may use more", release.name)
	}
	return err
}

// findRelease reads the name of a release, such as 0.4 or v0.4.1.
func findRelease(text string) (earlierRelease, error) {
	for _, r := range []earlierRelease{release03, release04, release05, release06, release07, release08, release09} {
		if strings.HasPrefix(strings.TrimPrefix(text, "v")+".", r.name+".") {
			return r, nil
		}
	}
	return earlierRelease{}, fmt.Errorf("the release is %.20q: write %s", text, release09.name)
}

// blockers returns those of all namespaces, unless the options select one.
func (r earlierRelease) blockers(ctx context.Context, o *Options) ([]blocker, error) {
	c, err := newCluster(o)
	if err != nil {
		return nil, err
	}
	list := func(into any, resource string) error {
		path := []string{apiPath, resource}
		if o.Namespace != "" {
			path = []string{apiPath, "namespaces", o.Namespace, resource}
		}
		if err := c.get(ctx, into, nil, path...); err != nil {
			return fmt.Errorf("list %s: %w", resource, err)
		}
		return nil
	}
	var policies v1alpha1.RateLimitPolicyList
	if err := list(&policies, "ratelimitpolicies"); err != nil {
		return nil, err
	}
	var pools v1alpha1.EnforcerPoolList
	if o.Namespace == "" {
		if err := list(&pools, "enforcerpools"); err != nil {
			return nil, err
		}
	}
	all := []blocker{}
	var measurer policy.Measurer
	for i := range policies.Items {
		p := &policies.Items[i]
		if uses := r.lacksOfPolicy(p, &measurer); uses != "" {
			all = append(all, blocker{"RateLimitPolicy", p.Namespace, p.Name, uses})
		}
	}
	for i := range pools.Items {
		p := &pools.Items[i]
		if fields := r.lacksOfPool(&p.Spec); fields != nil {
			all = append(all, blocker{"EnforcerPool", p.Namespace, p.Name, strings.Join(fields, ", ")})
		}
	}
	if !r.precedes(release05) || !slices.ContainsFunc(pools.Items, func(p v1alpha1.EnforcerPool) bool { return len(p.Spec.Gateways) > 0 }) {
		return all, nil
	}
	merged, err := c.mergedGateways(ctx)
	return append(all, merged...), err
}

// mergedGateways returns the connected Gateways whose class has mergeGateways. No release before 0.5 can limit them.
func (c *cluster) mergedGateways(ctx context.Context) (all []blocker, _ error) {
	var hooks struct {
		Items []struct {
			Metadata metav1.ObjectMeta
			Spec     struct{ TargetRef struct{ Kind string } }
		}
	}
	ours := url.Values{"labelSelector": {"app.kubernetes.io/managed-by=sluice-manager"}}
	if err := c.get(ctx, &hooks, ours, "apis/gateway.envoyproxy.io/v1alpha1/envoypatchpolicies"); err != nil && !notFound(err) {
		return nil, fmt.Errorf("list envoypatchpolicies: %w", err)
	}
	for _, h := range hooks.Items {
		for _, owner := range h.Metadata.OwnerReferences {
			b := blocker{owner.Kind, h.Metadata.Namespace, owner.Name, "a GatewayClass with mergeGateways"}
			if h.Spec.TargetRef.Kind == "GatewayClass" && !slices.Contains(all, b) {
				all = append(all, b)
			}
		}
	}
	return all, nil
}

// lacksOfPolicy returns the newest part of a policy that the release lacks, or "".
func (r earlierRelease) lacksOfPolicy(p *v1alpha1.RateLimitPolicy, measurer *policy.Measurer) string {
	converted := assemble.Policy(p, nil)
	size, _ := measurer.Measure(&converted) // of an invalid policy, only the fields count
	if version, part := converted.Needs(size); version > r.version {
		return part
	}
	followsEndpoints := func(l v1alpha1.Limit) bool { return l.InFlight != nil && l.InFlight.PerEndpointOf != nil }
	switch {
	case r.precedes(release06) && size.Respelled:
		return "a value in overrides[].key that is not spelled like the client's key"
	case r.precedes(release05) && p.Spec.Usage != nil && p.Spec.Usage.StreamOptions != "":
		return "spec.usage.streamOptions"
	case r == release03 && slices.ContainsFunc(p.Spec.Limits, followsEndpoints): // enforcers never see this field
		return "inFlight.perEndpointOf"
	}
	return ""
}

// lacksOfPool returns the fields of a pool that the release lacks.
func (r earlierRelease) lacksOfPool(spec *v1alpha1.EnforcerPoolSpec) (fields []string) {
	add := func(field string, isSet bool) {
		if isSet && !slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	if !r.precedes(release06) {
		return nil
	}
	add("spec.limitsPaused", spec.LimitsPaused)
	add("spec.storage.keepCounts", spec.Storage != nil && spec.Storage.KeepCounts != "")
	for _, g := range spec.Gateways {
		add("spec.gateways[].quotaHeaders", g.QuotaHeaders != "")
	}
	if r == release05 {
		return fields
	}
	add("spec.drainTime", spec.DrainTime != "")
	add("spec.profiling", spec.Profiling)
	if r != release03 {
		return fields
	}
	add("spec.denialLog", spec.DenialLog != nil)
	add("spec.serviceMesh", spec.ServiceMesh != "")
	add("spec.tables", len(spec.Tables) > 0)
	add("spec.unavailableStatus", spec.UnavailableStatus != 0)
	for _, g := range spec.Gateways {
		add("spec.gateways[].implementation", g.Implementation != "")
		add("spec.gateways[].maxWait", g.MaxWait != "")
		add("spec.gateways[].trustedHops", g.TrustedHops != 0)
	}
	return fields
}

func (r earlierRelease) text(all []blocker) string {
	if len(all) == 0 {
		return fmt.Sprintf("Nothing uses a field or function that release %s lacks.\n", r.name)
	}
	var out strings.Builder
	table := tabwriter.NewWriter(&out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KIND\tNAMESPACE\tNAME\tUSES")
	for _, b := range all {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", b.Kind, b.Namespace, b.Name, b.Uses)
	}
	_ = table.Flush() // to a strings.Builder
	return out.String()
}
