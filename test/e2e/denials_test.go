package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// askWhy follows docs/denials.md.
func (c *cluster) askWhy(t *testing.T) {
	setLog := func(value string) {
		shell(t, `kubectl patch epool default -n `+system+` --type=merge -p '{"spec": {"denialLog": `+value+`}}'`)
		if err := await(t.Context(), "the rollout", func() error {
			pods, err := c.pods(t.Context(), pool)
			for i := range pods {
				if args := pods[i].Spec.Containers[0].Args; strings.Contains(fmt.Sprint(args), "--denial-log=100") == (value == "null") {
					return fmt.Errorf("%s has the arguments %v", pods[i].Name, args)
				}
			}
			return errors.Join(err, c.settled(t.Context(), poolSize))
		}); err != nil {
			t.Fatal(err)
		}
	}
	setLog("{}")
	defer setLog("null")
	check := `curl -s -o /dev/null -w '%{http_code} ' --json '{"headers": {"x-api-key": "carol"}, "cost": 1000}' http://` + c.anEnforcer(t).Status.PodIP + ":8080/v1/check/storefront"
	shell(t, strings.Repeat(check+"; ", 3))
	if err := await(t.Context(), "the denials in the log", func() error {
		out, err := command(t.Context(), "", "bash", "-c", "kubectl logs -n sluice-system -l sluice.dev/pool=default --tail=-1 | kubectl sluice why --key carol")
		if err == nil && !strings.Contains(out, "shop/storefront/per-client denied 3 requests") {
			return errors.New(out)
		}
		return err
	}); err != nil {
		t.Error(err)
	}
}
