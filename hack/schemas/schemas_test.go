package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gateway "github.com/envoyproxy/gateway/api/v1alpha1"
	"github.com/traefik/traefik/v3/pkg/config/dynamic"
	traefik "github.com/traefik/traefik/v3/pkg/provider/kubernetes/crd/traefikio/v1alpha1"
	istio "istio.io/api/networking/v1alpha3"
	security "istio.io/api/security/v1beta1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	strict "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const config = "../../config/proxies"

// checks has the check of each file that is not a Kubernetes object.
var checks = map[string]func(document []byte) error{
	"envoy.yaml":               envoyBootstrap,
	"envoy-ext-authz.yaml":     envoyBootstrap,
	"envoy-ext-proc.yaml":      envoyBootstrap,
	"envoy-module.yaml":        envoyBootstrap,
	"envoy-in-flight.yaml":     envoyRoute,
	"istio-module-values.yaml": decodes[gatewayValues],
	"traefik.yaml":             traefikStatic,
	"traefik-dynamic.yaml":     traefikDynamic,
	"apisix.yaml":              apisix,
}

// decode reads JSON as the API server does with strict validation.
func decode(document []byte, into any) error {
	unknown, err := strict.UnmarshalStrict(document, into)
	return errors.Join(append(unknown, err)...)
}

func decodes[T any](document []byte) error { return decode(document, new(T)) }

// traefikDynamic checks the file with the types of Traefik 3.6, which this module pins, and so without the fields of 3.7.
// make proxies runs the whole file.
func traefikDynamic(document []byte) error {
	for _, newer := range []string{
		`,"status":["502-504"],"timeout":"8s"`, `"errors":{"status":["500-599"]},`, `,"middlewares":["again"]`, `,"middlewares":["open"]`,
		`,"status":["503"],"timeout":"2s"`, `,"disableRetryOnNetworkError":true`, `,"middlewares":["refuse"]`,
	} {
		document = bytes.Replace(document, []byte(newer), nil, 1)
	}
	return decodes[dynamic.Configuration](document)
}

// gatewayValues has the values of Istio's chart "gateway" that the file sets, with the types of their places in its pod.
// The chart's schema is only in istio.io/istio, whose tags are not versions of a Go module.
type gatewayValues struct {
	Labels         labels.Set           `json:"labels"`
	Env            map[string]string    `json:"env"`
	InitContainers []corev1.Container   `json:"initContainers"`
	VolumeMounts   []corev1.VolumeMount `json:"volumeMounts"`
	Volumes        []corev1.Volume      `json:"volumes"`
}

// istioObject is an object whose spec is a message.
type istioObject struct {
	metav1.TypeMeta `json:",inline"`
	Metadata        metav1.ObjectMeta `json:"metadata"`
	Spec            json.RawMessage   `json:"spec"`
}

func checkObject(document []byte) error {
	var kind metav1.TypeMeta
	if err := json.Unmarshal(document, &kind); err != nil {
		return err
	}
	var mesh istioObject
	switch kind.APIVersion + " " + kind.Kind {
	case "v1 ConfigMap":
		return decodes[corev1.ConfigMap](document)
	case "networking.k8s.io/v1 Ingress":
		return decodes[networkingv1.Ingress](document)
	case "v1 Service":
		return decodes[corev1.Service](document)
	case "gateway.networking.k8s.io/v1 HTTPRoute":
		return decodes[gatewayv1.HTTPRoute](document)
	case "gateway.networking.k8s.io/v1beta1 ReferenceGrant":
		return decodes[gatewayv1.ReferenceGrant](document)
	case "sluice.dev/v1alpha1 RateLimitPolicy":
		return decodes[v1alpha1.RateLimitPolicy](document)
	case "projectcontour.io/v1 HTTPProxy", "projectcontour.io/v1alpha1 ExtensionService", "gateway.kgateway.dev/v1alpha1 GatewayExtension",
		"gateway.kgateway.dev/v1alpha1 BackendConfigPolicy", "gateway.kgateway.dev/v1alpha1 TrafficPolicy":
		return nil // their types come with a whole controller's dependencies; make proxies gives their fields to Envoy
	case gateway.GroupVersion.String() + " " + gateway.KindEnvoyProxy:
		return decodes[gateway.EnvoyProxy](document)
	case gateway.GroupVersion.String() + " " + gateway.KindEnvoyPatchPolicy:
		return envoyPatchPolicy(document)
	case "traefik.io/v1alpha1 Middleware":
		return decodes[traefik.Middleware](document)
	case "security.istio.io/v1 AuthorizationPolicy":
		return errors.Join(decode(document, &mesh), message(mesh.Spec, new(security.AuthorizationPolicy)))
	case "networking.istio.io/v1 DestinationRule":
		return errors.Join(decode(document, &mesh), message(mesh.Spec, new(istio.DestinationRule)))
	case "networking.istio.io/v1alpha3 EnvoyFilter":
		return errors.Join(decode(document, &mesh), envoyFilter(mesh.Spec))
	}
	return fmt.Errorf("no type is known for %q of %q: add it to hack/schemas", kind.Kind, kind.APIVersion)
}

// documents returns the documents of a text as JSON.
func documents(text string) (all [][]byte, err error) {
	for document := range strings.SplitSeq(text, "\n---\n") {
		converted, err := yaml.YAMLToJSONStrict([]byte(document))
		if err != nil {
			return nil, err
		}
		all = append(all, converted)
	}
	return all, nil
}

func checkFile(name, text string) error {
	check := checks[name]
	if check == nil {
		check = checkObject
	}
	all, err := documents(text)
	for _, document := range all {
		err = errors.Join(err, check(document))
	}
	return err
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := textfile.ReadFile(filepath.Join(config, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEveryFileFitsItsTypes(t *testing.T) {
	files, err := os.ReadDir(config)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".yaml" {
			continue // make proxies starts their programs
		}
		if err := checkFile(f.Name(), read(t, f.Name())); err != nil {
			t.Errorf("%s: %v", f.Name(), err)
		}
	}
}

func TestMistakesAreFound(t *testing.T) {
	for _, c := range []struct{ file, right, wrong string }{
		{"apisix.yaml", "allow_degradation:", "allow_degrade:"},
		{"apisix.yaml", "timeout: 10000 ", "timeout: 0.25 "},
		{"apisix.yaml", "status_on_error: 503", "status_on_error: 0"},
		{"cilium.yaml", "allowedHeaders:", "allowedRequestHeaders:"},
		{"contour.yaml", "overrides:", "override:"},
		{"envoy.yaml", "failure_mode_deny:", "failure_mode_denied:"},
		{"envoy.yaml", "domain: shop", `domain: ""`},
		{"envoy-in-flight.yaml", "apply_on_stream_done:", "apply_on_done:"},
		{"envoy-gateway.yaml", "jsonPatches:", "jsonPatch:"},
		{"envoy-gateway.yaml", "type: JSONPatch", "type: JsonPatch"},
		{"envoy-gateway.yaml", "op: add", "op: replace"},
		{"envoy-gateway.yaml", "path_prefix:", "prefix:"},
		{"envoy-gateway.yaml", "type: STRICT_DNS", "type: DNS"},
		{"envoy-gateway-module.yaml", "initContainers:", "initcontainers:"},
		{"ingress-nginx.yaml", "pathType:", "type:"},
		{"istio.yaml", "INSERT_BEFORE", "BEFORE"},
		{"istio.yaml", "timeout: 10s", "timeout: 10000ms"},
		{"istio.yaml", "connectTimeout:", "connectionTimeout:"},
		{"istio-module.yaml", "filter_name:", "filter:"},
		{"istio-module.yaml", "kind: EnvoyFilter", "kind: Filter"},
		{"istio-module-values.yaml", "readOnly:", "readonly:"},
		{"traefik.yaml", "trustedIPs:", "trusted:"},
		{"traefik-dynamic.yaml", "unhealthyInterval:", "unhealthy:"},
	} {
		if checkFile(c.file, strings.ReplaceAll(read(t, c.file), c.right, c.wrong)) == nil {
			t.Errorf("%s passes with %q for %q", c.file, c.wrong, c.right)
		}
	}
}

// A selector that matches no pod is not an error for Istio, and then nothing is limited.
func TestIstioSelectsThePodsThatHaveTheModule(t *testing.T) {
	var values gatewayValues
	var filter struct {
		Spec struct{ WorkloadSelector struct{ Labels labels.Set } }
	}
	err := errors.Join(yaml.Unmarshal([]byte(read(t, "istio-module-values.yaml")), &values), yaml.Unmarshal([]byte(read(t, "istio-module.yaml")), &filter))
	if selector := filter.Spec.WorkloadSelector.Labels; err != nil || len(selector) == 0 || !selector.AsSelector().Matches(values.Labels) {
		t.Errorf("the selector is %q, and the pods have %q (error %v)", selector, values.Labels, err)
	}
}
