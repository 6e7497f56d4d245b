// Package kubeclient calls the API server about the few resources that an enforcer needs. Each generated client of client-go
// would link the types of all resources, which take a quarter of the program.
package kubeclient

import (
	"context"
	"net/http"
	"sync"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
)

// Codecs returns the encodings of those resources, and of errors.
var Codecs = sync.OnceValue(func() serializer.CodecFactory {
	scheme := runtime.NewScheme()
	add := func(version schema.GroupVersion, types ...runtime.Object) {
		scheme.AddKnownTypes(version, types...)
		metav1.AddToGroupVersion(scheme, version)
	}
	add(corev1.SchemeGroupVersion, &corev1.ConfigMap{}, &corev1.ConfigMapList{}, &corev1.Secret{})
	add(discoveryv1.SchemeGroupVersion, &discoveryv1.EndpointSlice{}, &discoveryv1.EndpointSliceList{})
	add(authenticationv1.SchemeGroupVersion, &authenticationv1.TokenReview{})
	add(authorizationv1.SchemeGroupVersion, &authorizationv1.SubjectAccessReview{})
	return serializer.NewCodecFactory(scheme)
})

// Client is safe for concurrent use.
type Client struct{ rest *rest.RESTClient }

// New returns a Client. It does not call the server yet.
func New(config *rest.Config) (*Client, error) {
	config = rest.CopyConfig(config)
	config.NegotiatedSerializer = Codecs().WithoutConversion()
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	client, err := rest.UnversionedRESTClientFor(config)
	return &Client{client}, err
}

// Get reads a path that is not a resource.
func (c *Client) Get(ctx context.Context, path, mediaType string) ([]byte, error) {
	return c.rest.Get().AbsPath(path).SetHeader("Accept", mediaType).DoRaw(ctx)
}

// ReviewToken asks whose token this is.
func (c *Client) ReviewToken(ctx context.Context, spec authenticationv1.TokenReviewSpec) (*authenticationv1.TokenReviewStatus, error) {
	review := &authenticationv1.TokenReview{Spec: spec}
	return &review.Status, c.create(ctx, "/apis/authentication.k8s.io/v1/tokenreviews", review)
}

// ReviewAccess asks whether a user may do something.
func (c *Client) ReviewAccess(ctx context.Context, spec authorizationv1.SubjectAccessReviewSpec) (allowed bool, _ error) {
	review := &authorizationv1.SubjectAccessReview{Spec: spec}
	err := c.create(ctx, "/apis/authorization.k8s.io/v1/subjectaccessreviews", review)
	return err == nil && review.Status.Allowed && !review.Status.Denied, err
}

// create replaces an object by the server's answer.
func (c *Client) create(ctx context.Context, path string, object runtime.Object) error {
	return c.rest.Post().AbsPath(path).Body(object).Do(ctx).Into(object)
}

// Secrets reads and writes the Secrets of a namespace by their names.
type Secrets struct {
	client    *Client
	namespace string
}

// Secrets returns those of a namespace. The configuration of the Client needs their GroupVersion.
func (c *Client) Secrets(namespace string) Secrets { return Secrets{c, namespace} }

// Get reads a Secret.
func (s Secrets) Get(ctx context.Context, name string) (*corev1.Secret, error) {
	secret := &corev1.Secret{}
	return secret, s.request(http.MethodGet, name).Do(ctx).Into(secret)
}

// Update replaces a Secret, unless it has changed since it was read.
func (s Secrets) Update(ctx context.Context, secret *corev1.Secret) error {
	return s.request(http.MethodPut, secret.Name).Body(secret).Do(ctx).Error()
}

func (s Secrets) request(method, name string) *rest.Request {
	return s.client.rest.Verb(method).AbsPath("/api/v1").Namespace(s.namespace).Resource("secrets").Name(name)
}

// Resource has the objects of one kind in a namespace. It implements kubewatch.Resource.
type Resource[L runtime.Object] struct {
	get     func() *rest.Request
	newList func() L
}

// ConfigMaps returns those of a namespace.
func (c *Client) ConfigMaps(namespace string) Resource[*corev1.ConfigMapList] {
	return Resource[*corev1.ConfigMapList]{
		get:     c.getter("/api/v1", namespace, "configmaps"),
		newList: func() *corev1.ConfigMapList { return &corev1.ConfigMapList{} },
	}
}

// EndpointSlices returns those of a namespace.
func (c *Client) EndpointSlices(namespace string) Resource[*discoveryv1.EndpointSliceList] {
	return Resource[*discoveryv1.EndpointSliceList]{
		get:     c.getter("/apis/discovery.k8s.io/v1", namespace, "endpointslices"),
		newList: func() *discoveryv1.EndpointSliceList { return &discoveryv1.EndpointSliceList{} },
	}
}

func (c *Client) getter(group, namespace, resource string) func() *rest.Request {
	return func() *rest.Request { return c.rest.Get().AbsPath(group).Namespace(namespace).Resource(resource) }
}

// List returns the objects.
func (r Resource[L]) List(ctx context.Context, o metav1.ListOptions) (L, error) {
	list := r.newList()
	return list, r.request(o).Do(ctx).Into(list)
}

// Watch follows their changes.
func (r Resource[L]) Watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	o.Watch = true
	return r.request(o).Watch(ctx)
}

func (r Resource[L]) request(o metav1.ListOptions) *rest.Request {
	request := r.get().VersionedParams(&o, metav1.ParameterCodec)
	if o.TimeoutSeconds != nil {
		request.Timeout(time.Duration(*o.TimeoutSeconds) * time.Second)
	}
	return request
}
