package packages

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const prepaidPolicy = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: prepaid, namespace: shop}
spec:
  domain: prepaid
  table: {name: customers, key: "request.path"}
  limits:
  - {name: yearly, key: ["row['org']"], algorithm: FixedWindow, rate: {requests: 2, per: Year}, credits: {bought: "int(row['bought'])"}}
`

// startPrepaid starts an enforcer at which the client of each package has a quota of 2, and 10 credits.
func startPrepaid(t *testing.T) *enforcertest.Enforcer {
	t.Helper()
	rows := filepath.Join(t.TempDir(), "customers.csv")
	check(t, os.WriteFile(rows, []byte("key,org,bought\n/go,go,10\n/python,python,10\n/typescript,typescript,10\n"), 0o600))
	return enforcertest.Start(t, enforcer.Options{
		Node: "prepaid", Policies: enforcertest.PolicyFile(t, prepaidPolicy), Tables: []string{"customers=" + rows}, Storage: t.TempDir(),
	})
}

// The other packages do the same in their habits.
func TestTheGoClientShowsCredits(t *testing.T) {
	c := must(client.New(client.Options{Enforcer: startPrepaid(t), Timeout: wait.Patience}))
	defer func() { check(t, c.Close()) }()
	r := client.Request{Domain: "prepaid", Path: "/go"}
	for range 3 {
		if d := must(c.Allow(t.Context(), r)); !d.Admitted {
			t.Fatalf("the decision is %+v", d)
		}
	}
	all := must(c.Balance(t.Context(), r))
	if want := (client.Balance{Limit: "prepaid/yearly.credits", Quota: 10, Used: 1, Left: 9}); len(all) != 2 || all[1] != want {
		t.Errorf("the balances are %+v, want %+v as the second one", all, want)
	}
}
