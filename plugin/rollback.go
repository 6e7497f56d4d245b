package plugin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// Blockers lists the policies of a cluster that use something which an earlier release lacks. It returns an error
// if there are any.
type Blockers struct {
	Release string // such as 0.10
}

// lastRelease is the release to which a cluster can go back. It reads the policy document up to policy.BaseVersion.
const lastRelease = "0.10"

// blocker is a part of an object that an earlier release lacks.
type blocker struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Uses      string `json:"uses"`
}

func (c Blockers) run(ctx context.Context, o *Options) error {
	if !strings.HasPrefix(strings.TrimPrefix(c.Release, "v")+".", lastRelease+".") {
		return fmt.Errorf("the release is %.20q: write %s", c.Release, lastRelease)
	}
	if len(o.Enforcers) > 0 {
		return errors.New("the objects come from the API server: remove --enforcer")
	}
	where, err := newCluster(o)
	if err != nil {
		return err
	}
	all, err := where.blockingPolicies(ctx, o.Namespace)
	if err != nil {
		return err
	}
	if o.Output == outputJSON {
		err = o.writeJSON(map[string]any{"blockers": all})
	} else {
		_, err = fmt.Fprint(o.Out, blockersText(all))
	}
	if err != nil || len(all) == 0 {
		return err
	}
	return fmt.Errorf("release %s would ignore or reject these: remove them, and run this command again, because a policy may use more", lastRelease)
}

// blockingPolicies returns those of a namespace, or of all if that is "".
func (c *cluster) blockingPolicies(ctx context.Context, namespace string) ([]blocker, error) {
	path := []string{apiPath, "ratelimitpolicies"}
	if namespace != "" {
		path = []string{apiPath, "namespaces", namespace, "ratelimitpolicies"}
	}
	var policies v1alpha1.RateLimitPolicyList
	if err := c.get(ctx, &policies, nil, path...); err != nil {
		return nil, fmt.Errorf("list ratelimitpolicies: %w", err)
	}
	all := []blocker{}
	for i := range policies.Items {
		p := assemble.Policy(&policies.Items[i], nil)
		if version, part := p.Needs(); version > policy.BaseVersion {
			all = append(all, blocker{"RateLimitPolicy", p.Namespace, p.Name, part})
		}
	}
	return all, nil
}

func blockersText(all []blocker) string {
	if len(all) == 0 {
		return fmt.Sprintf("Nothing uses a field or function that release %s lacks.\n", lastRelease)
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
