package e2e

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// checkUserRights runs kubectl sluice as three users of a protected pool: tom has the ClusterRole "edit" in one namespace, jane
// the Role sluice-observer, and rita the Role sluice-key-resetter. They must have no other rights.
func (c *cluster) checkUserRights(t *testing.T) {
	shell(t, "kubectl create rolebinding tom -n shop --clusterrole=edit --user=tom")
	shell(t, "kubectl create rolebinding jane -n "+system+" --role=sluice-observer --user=jane")
	shell(t, "kubectl create rolebinding rita -n "+system+" --role=sluice-key-resetter --user=rita")
	const reset = "sluice keys reset storefront per-client -n shop --key alice --as="
	file := filepath.Join(t.TempDir(), "usage.backup")
	proxy := "/api/v1/namespaces/" + system + "/pods/" + c.anEnforcer(t).Name
	for _, user := range []string{"jane", "tom"} {
		ask(t, "--as="+user)
		expect(t, "is forbidden", reset+user)
		expect(t, "is forbidden", "sluice backup --as="+user+" "+file)
		expect(t, `cannot get resource "pods/proxy"`, "get --raw "+proxy+":8080/proxy/v1/auth/storefront --as="+user)
		expect(t, `cannot list resource "secrets"`, "get secrets -n "+system+" --as="+user)
	}
	state := "get --raw " + proxy + ":9090/proxy/v1/state --as="
	expect(t, "You must be logged in", state+"jane")
	expect(t, "You must be logged in", state+"system:serviceaccount:shop:default")
	expect(t, `cannot get resource "pods/proxy"`, state+"tom")
	expect(t, "storefront", "sluice top -A --once --as=jane")
	expect(t, `User "jane" cannot `, "patch rlp storefront -n shop --type=merge -p {} --as=jane")
	expect(t, "is forbidden", "sluice top -A --once --as=tom")
	shell(t, "kubectl create serviceaccount support -n shop")
	shell(t, "kubectl create rolebinding support -n shop --clusterrole sluice-namespace-resetter --serviceaccount shop:support")
	expect(t, "LEFT", reset+"tom --service-account=support")
	expect(t, "may not update ratelimitpolicies/counts", reset+"tom --service-account=default")
	expect(t, "LEFT", reset+"rita")
	expect(t, "claimedUser=rita", "logs -n "+system+" --tail=-1 -l "+pool)
	expect(t, "Wrote", "sluice backup --as=rita "+file)
	expect(t, "Restored", "sluice restore --as=rita "+file)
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
	if err := await(t.Context(), "kubectl "+line, func() error {
		out, err := command(t.Context(), "", "kubectl", strings.Fields(line)...)
		if strings.Contains(out, want) || err != nil && strings.Contains(err.Error(), want) {
			return nil
		}
		return errors.Join(err, fmt.Errorf("the output is %q, want %q", out, want))
	}); err != nil {
		t.Error(err)
	}
}
