package plugin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/textfile"
	"github.com/sluice-dev/sluice/plugin/internal/importer"
)

// Import prints the limits of other products as RateLimitPolicies. It changes nothing.
type Import struct {
	Files       []string // or folders
	FromCluster bool
	All         bool // read all namespaces of the cluster
}

func (c Import) run(ctx context.Context, o *Options) error {
	switch {
	case len(c.Files) == 0 && !c.FromCluster:
		return errors.New("nothing to import: add -f FILE, or --from-cluster")
	case c.All && !c.FromCluster:
		return errors.New("-A selects namespaces of a cluster: add --from-cluster")
	}
	var files []textfile.File
	for _, path := range c.Files {
		found, err := textfile.Read(path)
		if err != nil {
			return err
		}
		files = append(files, found...)
	}
	r := &importer.Result{Namespace: cmp.Or(o.Namespace, "default"), FollowIncludes: true}
	if err := r.AddFiles(files); err != nil {
		return err
	}
	if c.FromCluster {
		if err := c.readCluster(ctx, o, r); err != nil {
			return err
		}
	}
	r.Finish()
	if err := writeImport(o, r); err != nil || len(r.Policies) > 0 {
		return err
	}
	return errors.New("no limit was imported: kubectl sluice import --help lists the sources")
}

func (c Import) readCluster(ctx context.Context, o *Options, r *importer.Result) error {
	cluster, err := newCluster(o)
	if err != nil {
		return err
	}
	scope := "namespaces/" + cluster.namespace
	if c.All {
		scope = ""
	}
	for _, kind := range [][2]string{
		{"api/v1", "configmaps"},
		{"apis/networking.k8s.io/v1", "ingresses"},
		{"apis/traefik.io/v1alpha1", "middlewares"},
		{"apis/traefik.containo.us/v1alpha1", "middlewares"},
	} {
		for query, more := (url.Values{"limit": {"50"}}), true; more; { // a ConfigMap has up to 1 MiB
			var list importer.Object
			err := cluster.get(ctx, &list, query, kind[0], scope, kind[1])
			if refused, ok := errors.AsType[*refusal](err); err != nil && (!ok || refused.code != http.StatusNotFound) {
				return fmt.Errorf("list %s: %s", kind[1], err.Error()) // the roles of Sluice do not help here
			}
			r.AddObject(list)
			query.Set("continue", list.Continue())
			more = list.Continue() != ""
		}
	}
	return nil
}

// writeImport writes the notes as comments, and the policies without a status.
func writeImport(o *Options, r *importer.Result) error {
	var out strings.Builder
	notes := []string{}
	items := []any{}
	for _, n := range r.Notes {
		notes = append(notes, n.String())
		fmt.Fprintln(&out, "#", printable(n.String()))
	}
	for _, p := range r.Policies {
		p.Spec.PoolRef.Name = cmp.Or(o.Pool, v1alpha1.DefaultPool)
		item := map[string]any{"apiVersion": p.APIVersion, "kind": p.Kind, "metadata": p.ObjectMeta, "spec": p.Spec}
		text, err := yaml.Marshal(item)
		if err != nil {
			return err
		}
		items = append(items, item)
		fmt.Fprintf(&out, "---\n%s", text)
	}
	if o.Output == outputJSON {
		return o.writeJSON(map[string]any{"apiVersion": "v1", "kind": "List", "items": items, "notes": notes})
	}
	if len(notes) > 0 && !o.Terminal && o.Err != nil { // a pipe to kubectl would hide the comments
		for _, n := range notes {
			fmt.Fprintln(o.Err, printable(n))
		}
	}
	_, err := fmt.Fprint(o.Out, out.String())
	return err
}
