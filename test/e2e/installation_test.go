package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The commands of docs/install.md that change how Sluice is installed, and that remove it.
const (
	byHelm      = "helm upgrade --install sluice charts/sluice -n sluice-system --take-ownership --force-conflicts"
	byKubectl   = "kubectl apply --server-side --force-conflicts -f bin/install.yaml"
	forgetHelm  = "kubectl delete secret -n sluice-system -l owner=helm,name=sluice"
	uninstall   = "helm uninstall sluice -n sluice-system"
	deletePools = "kubectl delete epool --all -n sluice-system --cascade=foreground"
)

// changeInstallation changes from kubectl to Helm, to a GitOps tool and back, without replacing an
// enforcer. Then it removes Sluice, installs it with Helm, and ends with kubectl.
func (c *cluster) changeInstallation(t *testing.T, current release) {
	enforcers, err := c.pods(t.Context(), pool)
	if err != nil {
		t.Fatal(err)
	}
	images := "--wait " + imageValues(current.manager, current.enforcer)
	for _, step := range []struct{ name, command, more string }{
		{"kubectl to Helm", byHelm, images},
		{"Helm to Flux", byKubectl, "--field-manager=kustomize-controller"},
		{"Helm forgets its release", forgetHelm, ""},
		{"Flux to Helm", byHelm, images},
		{"Helm to kubectl", byKubectl, ""},
		{"Helm forgets its release again", forgetHelm, ""},
		{"upgrade by kubectl", "kubectl apply --server-side -f bin/install.yaml", ""},
		{"kubectl to Helm again", byHelm, images},
	} {
		t.Run(step.name, func(t *testing.T) {
			if err := documented(t, step.command, step.more); err != nil {
				t.Fatal(err)
			}
			c.unchanged(t, enforcers)
		})
	}
	t.Run("uninstall", c.uninstallHelm)
	t.Run("helm install --wait", func(t *testing.T) {
		const settings = " --set defaultPoolSpec.podLabels.team=edge,defaultPoolSpec.podSecurityContext.runAsUser=1234" +
			",defaultPoolSpec.podSecurityContext.runAsNonRoot=true"
		if err := documented(t, byHelm, images+settings); err != nil {
			t.Fatal(err)
		}
		running, err := command(t.Context(), "", "kubectl", "get", "epool", "default", "-n", system, "-o", "jsonpath={.status.enforcers.programmed}")
		if err != nil || running == "" || running == "0" {
			t.Errorf("helm returned while %q enforcers limited requests (%v)", running, err)
		}
		expect(t, "1234 1234 1234", "get pods -n "+system+" -l team=edge -o jsonpath={.items[*].spec.securityContext.runAsUser}")
	})
	t.Run("uninstall again", c.uninstallHelm)
	t.Run("helm install --wait without an image", func(t *testing.T) {
		if err := documented(t, byHelm, "--wait --timeout=10s "+imageValues(current.manager, current.enforcer+"-missing")); err == nil {
			t.Error("helm succeeds, although no enforcer can start")
		}
	})
	// The next release repairs the pool.
	if err := errors.Join(documented(t, byKubectl, ""), documented(t, forgetHelm, ""), c.awaitSettled(t.Context(), poolSize)); err != nil {
		t.Fatal(err)
	}
}

// uninstallHelm removes the manager first. Limits stay until the pools are deleted too.
func (c *cluster) uninstallHelm(t *testing.T) {
	ctx := t.Context()
	if err := errors.Join(documented(t, uninstall, ""), c.awaitDenied(ctx, "storefront", t.Name()), documented(t, deletePools, "")); err != nil {
		t.Fatal(err)
	}
	if err := await(ctx, "the objects of the pool to go", func() error {
		pods, err := c.pods(ctx, ofPool)
		if err != nil {
			return err
		}
		services, err := c.CoreV1().Services(system).List(ctx, metav1.ListOptions{LabelSelector: ofPool})
		if err == nil && len(pods)+len(services.Items) > 0 {
			err = fmt.Errorf("there are %d pods and %d Services", len(pods), len(services.Items))
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}

// documented runs a command of the manual, with some more arguments.
func documented(t *testing.T, line, more string) error {
	t.Helper()
	if _, err := command(t.Context(), "", "grep", "-qF", line, "docs/install.md", "docs/pools.md"); err != nil {
		t.Errorf("the manual does not have the command: %v", err)
	}
	words := strings.Fields(line + " " + more)
	out, err := command(context.WithoutCancel(t.Context()), "", words[0], words[1:]...)
	t.Logf("$ %s\n%s", strings.Join(words, " "), out)
	return err
}

// imageValues returns the flag of Helm that selects two images.
func imageValues(manager, enforcer string) string {
	values := func(program, image string) string {
		colon := strings.LastIndex(image, ":")
		return fmt.Sprintf("%s.image.repository=%s,%[1]s.image.tag=%[3]s", program, image[:colon], image[colon+1:])
	}
	return "--set-string " + values("manager", manager) + "," + values("enforcer", enforcer)
}
