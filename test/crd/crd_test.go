// Package crd checks the validation and the defaults of RateLimitPolicy and EnforcerPool on a
// real API server.
package crd

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// server is a client of the API server that all tests share.
var server client.Client

func TestMain(m *testing.M) {
	os.Exit(func() int {
		if suite.Selected() == suite.Test {
			return m.Run() // all tests skip themselves
		}
		if os.Getenv("KUBEBUILDER_ASSETS") == "" {
			fmt.Fprintln(os.Stderr, "These tests need an API server: run `make integration`, or set KUBEBUILDER_ASSETS "+
				"to a folder with etcd, kube-apiserver and kubectl.")
			return 1
		}
		logf.SetLogger(logr.Discard())
		env := &envtest.Environment{
			CRDDirectoryPaths:        []string{"../../config/crd/bases"},
			ErrorIfCRDPathMissing:    true,
			CRDInstallOptions:        envtest.CRDInstallOptions{MaxTime: wait.Patience},
			ControlPlaneStartTimeout: wait.Patience,
		}
		config, err := env.Start()
		if err != nil {
			fmt.Fprintln(os.Stderr, "start the API server:", err)
			return 1
		}
		defer func() { _ = env.Stop() }()
		scheme := runtime.NewScheme()
		if err := v1alpha1.AddToScheme(scheme); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		if server, err = client.New(config, client.Options{Scheme: scheme}); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return m.Run()
	}())
}

// create sends the object in text to the API server, as a dry run.
func create(t *testing.T, text []byte) error {
	t.Helper()
	// Like kubectl, keep integers as integers.
	asJSON, err := yaml.ToJSON(text)
	if err != nil {
		t.Fatal(err)
	}
	object := &unstructured.Unstructured{}
	if err := object.UnmarshalJSON(asJSON); err != nil {
		t.Fatal(err)
	}
	if object.GetNamespace() == "" || object.GetKind() == "RateLimitPolicy" {
		object.SetNamespace("default")
	}
	return server.Create(t.Context(), object, client.DryRunAll, client.FieldValidation("Strict"))
}

func files(t *testing.T, pattern string) []string {
	t.Helper()
	all, err := filepath.Glob(pattern)
	if err != nil || len(all) == 0 {
		t.Fatalf("no file matches %s (%v)", pattern, err)
	}
	return all
}

// TestInvalid checks the error for each file in invalid. The first line of the file has the
// expected text.
func TestInvalid(t *testing.T) {
	suite.Only(t, suite.Integration)
	for _, file := range files(t, "invalid/*.yaml") {
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			want, ok := strings.CutPrefix(strings.SplitN(string(text), "\n", 2)[0], "# want: ")
			if !ok {
				t.Fatal("the first line is not '# want: MESSAGE'")
			}
			err = create(t, text)
			if err == nil {
				t.Fatalf("it was accepted, want %q", want)
			}
			if !strings.Contains(err.Error(), want) {
				t.Errorf("rejected with\n  %v\nwant\n  %s", err, want)
			}
		})
	}
}

func TestValid(t *testing.T) {
	suite.Only(t, suite.Integration)
	for _, file := range append(files(t, "valid/*.yaml"), files(t, "../../config/samples/*.yaml")...) {
		if filepath.Base(file) == "kustomization.yaml" {
			continue
		}
		t.Run(filepath.Base(file), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if err := create(t, text); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestTheInstallationIsValid checks config/default, which the README installs, as kubectl
// renders it.
func TestTheInstallationIsValid(t *testing.T) {
	suite.Only(t, suite.Integration)
	kubectl := filepath.Join(os.Getenv("KUBEBUILDER_ASSETS"), "kubectl")
	text, err := exec.CommandContext(t.Context(), kubectl, "kustomize", "../../config/default").Output()
	if err != nil {
		t.Fatal(err)
	}
	kinds := map[string]int{}
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		object := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(document), object); err != nil {
			t.Fatal(err)
		}
		kinds[object.GetKind()]++
		switch object.GetKind() {
		case "CustomResourceDefinition": // the API server has them already
			continue
		case "Namespace": // the objects after it need it
			if err := server.Create(t.Context(), object); err != nil {
				t.Fatal(err)
			}
			continue
		}
		if err := create(t, []byte(document)); err != nil {
			t.Errorf("%s %s: %v", object.GetKind(), object.GetName(), err)
		}
	}
	if kinds["Deployment"] != 1 || kinds["ClusterRole"] != 10 {
		t.Errorf("kinds %v, want a manager and the roles", kinds)
	}
	if kinds["EnforcerPool"] != 0 || kinds["RateLimitPolicy"] != 0 {
		t.Errorf("kinds %v: kubectl cannot apply a CRD and objects of its kind in one call", kinds)
	}
}

func TestPoolDefaults(t *testing.T) {
	suite.Only(t, suite.Integration)
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{
		AllowedNamespaces: &v1alpha1.AllowedNamespaces{},
		Autoscaling:       &v1alpha1.Autoscaling{MaxReplicas: 9},
	}}
	pool.Namespace = "default"
	pool.Name = "defaults"
	if err := server.Create(t.Context(), pool, client.DryRunAll); err != nil {
		t.Fatal(err)
	}
	want := v1alpha1.EnforcerPoolSpec{
		AllowedNamespaces: &v1alpha1.AllowedNamespaces{From: v1alpha1.NamespacesFromAll},
		Autoscaling:       &v1alpha1.Autoscaling{MinReplicas: 3, MaxReplicas: 9, TargetCPUUtilizationPercentage: 70},
	}
	if diff := cmp.Diff(want, pool.Spec); diff != "" {
		t.Errorf("spec after defaulting (-want +got):\n%s", diff)
	}
}

func TestDefaults(t *testing.T) {
	suite.Only(t, suite.Integration)
	policy := &v1alpha1.RateLimitPolicy{
		Spec: v1alpha1.RateLimitPolicySpec{
			Limits: []v1alpha1.Limit{{Name: "one", Rate: v1alpha1.Rate{Requests: 1, Per: "1s"}}},
		},
	}
	policy.Namespace = "default"
	policy.Name = "defaults"
	if err := server.Create(t.Context(), policy, client.DryRunAll); err != nil {
		t.Fatal(err)
	}
	want := v1alpha1.RateLimitPolicySpec{
		PoolRef: v1alpha1.PoolReference{Name: "default"},
		Limits: []v1alpha1.Limit{{
			Name: "one", Rate: v1alpha1.Rate{Requests: 1, Per: "1s"},
			Algorithm: v1alpha1.AlgorithmTokenBucket, // the pool has the defaults of the other fields
		}},
	}
	if diff := cmp.Diff(want, policy.Spec); diff != "" {
		t.Errorf("spec after defaulting (-want +got):\n%s", diff)
	}
}

// A StatefulSet cannot change its volumes.
func TestStorageOnlyComesAndGoes(t *testing.T) {
	suite.Only(t, suite.Integration)
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Storage: &v1alpha1.Storage{}}}
	pool.Namespace = "default"
	pool.Name = "storage"
	if err := server.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	if size := pool.Spec.Storage.Size; size.String() != "1Gi" {
		t.Errorf("volumes of %s by default", &size)
	}
	larger, without := pool.DeepCopy(), pool.DeepCopy()
	larger.Spec.Storage.Size = resource.MustParse("2Gi")
	without.Spec.Storage = nil
	if err := server.Update(t.Context(), larger, client.DryRunAll); err == nil || !strings.Contains(err.Error(), "remove storage, wait until the pool is Ready") {
		t.Errorf("a larger volume: %v, want an error that says what to do", err)
	}
	if err := server.Update(t.Context(), without, client.DryRunAll); err != nil {
		t.Error(err)
	}
}

// Hooks have no credentials, so one edit would end all limits of the Gateways.
func TestAPoolWithGatewaysCannotBecomeRestricted(t *testing.T) {
	suite.Only(t, suite.Integration)
	pool := &v1alpha1.EnforcerPool{Spec: v1alpha1.EnforcerPoolSpec{Gateways: []v1alpha1.PoolGateway{{Namespace: "edge", Name: "public"}}}}
	pool.Namespace = "default"
	pool.Name = "connected"
	if err := server.Create(t.Context(), pool); err != nil {
		t.Fatal(err)
	}
	pool.Spec.Protection = v1alpha1.ProtectionRestricted
	if err := server.Update(t.Context(), pool.DeepCopy(), client.DryRunAll); err == nil || !strings.Contains(err.Error(), "or remove gateways") {
		t.Errorf("with the Gateway: %v, want an error that says what to do", err)
	}
	pool.Spec.Gateways = nil
	if err := server.Update(t.Context(), pool, client.DryRunAll); err != nil {
		t.Error(err)
	}
}

// TestEveryRuleHasAFile checks that each CEL rule in the CRDs has a file in invalid that breaks
// it. Rules about changes have their own tests.
func TestEveryRuleHasAFile(t *testing.T) {
	suite.Only(t, suite.Integration)
	var wanted []string
	for _, file := range files(t, "invalid/*.yaml") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		want, _, _ := strings.Cut(strings.TrimPrefix(string(text), "# want: "), "\n")
		wanted = append(wanted, want)
	}
	rules := 0
	for _, file := range files(t, "../../config/crd/bases/*.yaml") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		definition := map[string]any{}
		if err := yaml.Unmarshal(text, &definition); err != nil {
			t.Fatal(err)
		}
		for _, message := range messages(definition) {
			rules++
			if !slices.ContainsFunc(wanted, func(want string) bool { return strings.HasPrefix(message, want) }) {
				t.Errorf("%s: no file in invalid/ is rejected with %q", filepath.Base(file), message)
			}
		}
	}
	if rules == 0 {
		t.Error("no rule was found")
	}
}

// messages returns the messages of all CEL rules below a YAML node, except those about changes.
func messages(node any) (all []string) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			all = append(all, messages(child)...)
		}
	case map[string]any:
		for name, child := range node {
			if name == "x-kubernetes-validations" {
				for _, rule := range child.([]any) {
					if rule := rule.(map[string]any); !strings.Contains(rule["rule"].(string), "oldSelf") {
						all = append(all, rule["message"].(string))
					}
				}
				continue
			}
			all = append(all, messages(child)...)
		}
	}
	return all
}
