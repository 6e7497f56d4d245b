package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// release has the manifests and images that were built from one commit.
type release struct {
	folder            string // has install.yaml and the folder images
	manager, enforcer string // the images that install.yaml names
}

// releaseOf returns the release in a folder.
func releaseOf(t *testing.T, folder string) release {
	t.Helper()
	folder, err := filepath.Abs(folder)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(filepath.Join(folder, "install.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	image := func(program string) string {
		return regexp.MustCompile(`\S+/` + program + `[:@]\S+`).FindString(string(text))
	}
	return release{folder, image("manager"), image("enforcer")}
}

// name returns the commit of an earlier release.
func (r *release) name() string { return filepath.Base(r.folder) }

// load copies the images to every node, for a release that was not pushed.
func (r *release) load(ctx context.Context) error {
	return nodes(ctx, "load", filepath.Join(r.folder, "images/manager.tar"), filepath.Join(r.folder, "images/enforcer.tar"))
}

// apply installs a release, or changes the installed one to it.
func (r *release) apply(ctx context.Context) error {
	return kubectl(ctx, "apply", "--server-side", "-f", filepath.Join(r.folder, "install.yaml"))
}

// install installs Sluice on an empty cluster, and returns the installed release.
func (c *cluster) install(t *testing.T) release {
	began := time.Now()
	followReadme(t)
	t.Logf("the README's commands gave a 429 after %.0f s", time.Since(began).Seconds())
	if err := errors.Join(c.awaitSettled(t.Context(), poolSize), c.awaitDenied(t.Context(), "storefront", "bob")); err != nil {
		t.Fatal(err)
	}
	if err := await(t.Context(), "each enforcer to have the zones of the others", func() error { return c.zones(t.Context()) }); err != nil {
		t.Error(err)
	}
	return releaseOf(t, root+"/bin")
}

// zones returns nil once each enforcer has the right zone for each of the others. Exact sharing
// keeps the backup of a counter in another zone. If there is only one, each node stands for a zone.
func (c *cluster) zones(ctx context.Context) error {
	pods, err := c.pods(ctx, pool)
	if err != nil {
		return err
	}
	zone := map[string]string{}
	for i := range pods {
		node, err := c.CoreV1().Nodes().Get(ctx, pods[i].Spec.NodeName, metav1.GetOptions{})
		if err != nil {
			return err
		}
		zone[pods[i].Name] = node.Labels[corev1.LabelTopologyZone]
		if zone[pods[i].Name] == "" {
			return fmt.Errorf("node %s has no zone", node.Name)
		}
	}
	if len(slices.Compact(slices.Sorted(maps.Values(zone)))) == 1 {
		for i := range pods {
			zone[pods[i].Name] = pods[i].Spec.NodeName
		}
	}
	for i := range pods {
		state, err := stateOf(ctx, &pods[i])
		if err != nil {
			return err
		}
		for _, p := range state.Peers {
			if p.Zone != zone[p.Node] {
				return fmt.Errorf("%s reports %s in zone %q, want %q", pods[i].Name, p.Node, p.Zone, zone[p.Node])
			}
		}
	}
	return nil
}

// serviceURL returns the HTTP URL of the pool's Service.
func (c *cluster) serviceURL(ctx context.Context) (string, error) {
	services, err := c.CoreV1().Services(system).List(ctx, metav1.ListOptions{LabelSelector: ofPool})
	if err != nil {
		return "", err
	}
	for i := range services.Items {
		for _, p := range services.Items[i].Spec.Ports {
			if p.Name == "http" {
				return fmt.Sprintf("http://%s:%d", services.Items[i].Spec.ClusterIP, p.Port), nil
			}
		}
	}
	return "", errors.New("the pool has no Service with a port named http")
}

// get requests a decision, and returns the status code.
func get(ctx context.Context, url, apiKey string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	req.Header.Set("X-Api-Key", apiKey)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, err
	}
	return resp.StatusCode, resp.Body.Close()
}
