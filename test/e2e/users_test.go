//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// checkUserRights runs kubectl sluice as a user with the ClusterRole "view" in one namespace
// and the Role sluice-observer. The user must have no other rights.
func (c *cluster) checkUserRights(t *testing.T) {
	grant := func(namespace, role string) {
		if err := kubectl(t.Context(), "create", "rolebinding", "-n", namespace, "jane-"+role[strings.Index(role, "=")+1:], role, "--user=jane"); err != nil {
			t.Fatal(err)
		}
	}
	grant("shop", "--clusterrole=view")
	grant(system, "--role=sluice-observer")
	ask(t, "--as=jane")
	reset := "sluice keys reset storefront per-client -n shop --key alice --as=jane"
	expect(t, `User "jane" cannot update resource "pods/proxy"`, reset)
	file := filepath.Join(t.TempDir(), "usage.backup")
	expect(t, `User "jane" cannot update resource "pods/proxy"`, "sluice backup --as=jane "+file)
	expect(t, `User "jane" cannot list resource "secrets"`, "get secrets -n "+system+" --as=jane")
	expect(t, `User "jane" cannot patch resource "ratelimitpolicies"`, "label rlp storefront -n shop a=b --as=jane")
	grant(system, "--role=sluice-key-resetter")
	expect(t, "LEFT", reset)
	expect(t, "Wrote", "sluice backup --as=jane "+file)
	expect(t, "Restored", "sluice restore --as=jane "+file)
}

// ask runs all commands of kubectl sluice that read. They reach the enforcers through the API
// server and the kubelet.
func ask(t *testing.T, flags string) {
	t.Helper()
	expect(t, "shop/storefront/per-client applies", "sluice explain storefront -n shop -H X-Api-Key:alice "+flags)
	expect(t, "shop/storefront/per-client   admitted", "sluice try storefront -n shop -H X-Api-Key:alice "+flags)
	expect(t, "ENFORCER", "sluice keys storefront per-client -n shop --key alice "+flags)
	expect(t, "storefront", "sluice top -n shop --once "+flags)
}

// expect waits until the output or the error of kubectl contains a text, because new rights
// take a moment to apply.
func expect(t *testing.T, want, line string) {
	t.Helper()
	if _, err := eventually(t.Context(), "kubectl "+line, func() error {
		out, err := command(t.Context(), "", "kubectl", strings.Fields(line)...)
		if strings.Contains(out, want) || err != nil && strings.Contains(err.Error(), want) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the output is %q, want %q", out, want))
	}); err != nil {
		t.Error(err)
	}
}
