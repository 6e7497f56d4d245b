package plugin_test

import (
	"os"
	"strings"
	"testing"

	policyfiles "github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/plugin"
)

func TestImport(t *testing.T) {
	t.Chdir("../plugin/internal/importer/testdata")
	want, _ := os.ReadFile("policies.yaml")
	shows(t, plugin.Options{Namespace: "shop"}, plugin.Import{Files: []string{"sources"}}, "\n"+string(want))
	if _, err := policyfiles.Load(t.Context(), "policies.yaml"); err != nil {
		t.Errorf("the CRD rejects the result: %v", err)
	}
	fails(t, plugin.Options{}, plugin.Import{Files: []string{"policies.yaml"}}, "no limit was imported")
}

func TestImportFromAClusterWithoutTraefik(t *testing.T) {
	s := serve(t, map[string]string{
		"GET /api/v1/namespaces/shop/configmaps": `{"kind": "ConfigMapList", "items": [{"metadata": {"name": "c", "namespace": "shop"},
			"data": {"config.yaml": "domain: web\ndescriptors: [{key: a, rate_limit: {unit: day, requests_per_unit: 1}}]"}}]}`,
		"GET /apis/networking.k8s.io/v1/namespaces/shop/ingresses": `{"kind": "IngressList", "items": [{"metadata": {"name": "app", "namespace": "shop",
			"annotations": {"nginx.ingress.kubernetes.io/limit-rpm": "5"}}}]}`,
	})
	var out strings.Builder
	err := plugin.Run(t.Context(), plugin.Options{Kubeconfig: s.kubeconfig(t), Out: &out}, plugin.Import{FromCluster: true})
	if text := out.String(); err != nil || !strings.Contains(text, "domain: web") || !strings.Contains(text, "domain: shop.app") {
		t.Errorf("%s(%v)", text, err)
	}
}

func TestCompare(t *testing.T) {
	limiter := func(answer string) string { return serve(t, map[string]string{"POST /json": answer}).URL }
	const denial = `429 {"overallCode": "OVER_LIMIT", "statuses": [{"code": "OVER_LIMIT"}]}`
	c := plugin.Compare{Old: limiter(denial), New: limiter(denial), Config: "../plugin/internal/importer/testdata/sources/ratelimit.yaml", Count: 50}
	shows(t, plugin.Options{}, c, `
     50 calls
     50 denied by both
      0 denied only by the old limiter
      0 denied only by the new limiter
      0 with the same decision, but other statuses
`)
	c.New = limiter(`{"overallCode": "OK"}`)
	fails(t, plugin.Options{}, c, "decide differently")
	c.New = limiter("400 Bad Request")
	fails(t, plugin.Options{}, c, "answers 400 Bad Request")
}
