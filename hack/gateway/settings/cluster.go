package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
)

var resources = map[string]schema.GroupVersionResource{
	"Secret":              {Version: "v1", Resource: "secrets"},
	"GatewayClass":        {Group: gatewayGroup, Version: "v1", Resource: "gatewayclasses"},
	"Gateway":             {Group: gatewayGroup, Version: "v1", Resource: "gateways"},
	"HTTPRoute":           {Group: gatewayGroup, Version: "v1", Resource: "httproutes"},
	"ClientTrafficPolicy": {Group: envoyGroup, Version: "v1alpha1", Resource: "clienttrafficpolicies"},
	"EnvoyPatchPolicy":    {Group: envoyGroup, Version: "v1alpha1", Resource: "envoypatchpolicies"},
	"EnvoyProxy":          {Group: envoyGroup, Version: "v1alpha1", Resource: "envoyproxies"},
	"HTTPRouteFilter":     {Group: envoyGroup, Version: "v1alpha1", Resource: "httproutefilters"},
	"SecurityPolicy":      {Group: envoyGroup, Version: "v1alpha1", Resource: "securitypolicies"},
	"EnforcerPool":        {Group: "sluice.dev", Version: "v1alpha1", Resource: "enforcerpools"},
	"RateLimitPolicy":     {Group: "sluice.dev", Version: "v1alpha1", Resource: "ratelimitpolicies"},
}

// cluster reads and writes objects. Starting kubectl for each would take most of a seed's time.
type cluster struct{ client dynamic.Interface }

func connect(kubeconfig string) (cluster, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return cluster{}, err
	}
	config.QPS = -1
	client, err := dynamic.NewForConfig(config)
	return cluster{client}, err
}

func (c cluster) resource(kind, namespace string) dynamic.ResourceInterface {
	return c.client.Resource(resources[kind]).Namespace(namespace)
}

func (o object) manifest() fields {
	metadata := fields{"name": o.name, "labels": fields{nameLabel: o.name}}
	if o.namespace != "" {
		metadata["namespace"] = o.namespace
	}
	manifest := fields{"apiVersion": resources[o.kind].GroupVersion().String(), "kind": o.kind, "metadata": metadata}
	maps.Copy(manifest, o.body)
	return manifest
}

// put changes or creates an object. A merge patch replaces whole lists, so listeners get exactly the given order.
func (c cluster) put(ctx context.Context, o object) error {
	manifest := o.manifest()
	patch, err := json.Marshal(manifest)
	if err != nil {
		return err
	}
	resource := c.resource(o.kind, o.namespace)
	_, err = resource.Patch(ctx, o.name, types.MergePatchType, patch, metav1.PatchOptions{FieldValidation: "Strict"})
	if apierrors.IsNotFound(err) {
		_, err = resource.Create(ctx, &unstructured.Unstructured{Object: manifest}, metav1.CreateOptions{FieldValidation: "Strict"})
	}
	if err != nil {
		return fmt.Errorf("writing the %s %s: %w", o.kind, o.name, err)
	}
	return nil
}

func (c cluster) remove(ctx context.Context, o object) error {
	err := c.resource(o.kind, o.namespace).Delete(ctx, o.name, metav1.DeleteOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// state has the parts of a status that the judge reads, for any kind.
type state struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Status   struct {
		Conditions []metav1.Condition `json:"conditions"`
		Listeners  []statusEntry      `json:"listeners"`
		Ancestors  []statusEntry      `json:"ancestors"`
	} `json:"status"`
}

type statusEntry struct {
	Name       string             `json:"name"`
	Conditions []metav1.Condition `json:"conditions"`
}

func (c cluster) get(ctx context.Context, kind, namespace, name string) (state, error) {
	found, err := c.resource(kind, namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return state{}, err
	}
	return stateOf(found)
}

func stateOf(found *unstructured.Unstructured) (state, error) {
	var s state
	err := runtime.DefaultUnstructuredConverter.FromUnstructured(found.Object, &s)
	return s, err
}

// describeHooks returns the status of all hooks, which helps to explain a failure but is never judged.
func (c cluster) describeHooks(ctx context.Context) string {
	hooks, err := c.resource("EnvoyPatchPolicy", "").List(ctx, metav1.ListOptions{})
	if err != nil {
		return err.Error()
	}
	text := ""
	for _, hook := range hooks.Items {
		s, err := stateOf(&hook)
		if err != nil {
			return err.Error()
		}
		text += fmt.Sprintf("hook %s/%s, generation %d:\n", hook.GetNamespace(), hook.GetName(), hook.GetGeneration())
		for _, ancestor := range s.Status.Ancestors {
			text += describe(ancestor.Conditions)
		}
	}
	return text
}

func describe(conditions []metav1.Condition) string {
	text := ""
	for _, c := range conditions {
		text += fmt.Sprintf("  %s=%s (%s, generation %d) %s\n", c.Type, c.Status, c.Reason, c.ObservedGeneration, c.Message)
	}
	return text
}
