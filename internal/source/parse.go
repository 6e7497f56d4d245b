package source

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	yamlreader "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/source/schema"
)

// located is a policy and its origin: "FILE, document N".
type located struct {
	*v1alpha1.RateLimitPolicy // shared with the cache, so it must not change

	at             string
	lacksNamespace bool   // in its manifest
	digest         digest // its key in the cache
}

// parser reads RateLimitPolicies from YAML and JSON.
type parser struct {
	schema    *schema.Schema
	namespace string // for policies without one; "" means default
	cache     *cache // may be nil

	leftOut []leftOut // objects of other kinds

	// These two are complete only without a cache.
	objects int       // how many it has seen, of any kind except lists
	pools   []rawPool // the EnforcerPools among them
}

// rawPool is an EnforcerPool that is not decoded yet, and its origin.
type rawPool struct {
	object map[string]any
	at     string
}

// parse returns the policies in one file, with defaults filled in. Its error lists everything
// that is wrong.
func (p *parser) parse(ctx context.Context, file string, content []byte) ([]located, error) {
	if bytes.IndexByte(content, 0) >= 0 {
		return nil, fmt.Errorf("%s is not a file of policies: write YAML or JSON, in UTF-8 or in UTF-16 with its byte-order mark", file)
	}
	var policies []located
	var errs []error
	reader := yamlreader.NewYAMLReader(bufio.NewReader(bytes.NewReader(content)))
	for n := 1; ; n++ {
		at := fmt.Sprintf("%s, document %d", file, n)
		document, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return policies, errors.Join(errs...)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", at, err)
		}
		if n > maxDocuments {
			return nil, fmt.Errorf("%s has more than %d documents: remove the objects of other kinds", file, maxDocuments)
		}
		found, err := p.cachedDocument(ctx, at, document)
		policies = append(policies, found...)
		errs = append(errs, err)
	}
}

// cachedDocument is document, but does not parse a text that was valid before.
func (p *parser) cachedDocument(ctx context.Context, at string, text []byte) ([]located, error) {
	sum := sha256.Sum256(text)
	if known := p.cache.document(sum); known != nil {
		p.cache.keepDocument(sum, known)
		found, others := known.movedTo(at)
		p.leftOut = append(p.leftOut, others...)
		return found, nil
	}
	before := len(p.leftOut)
	found, err := p.document(ctx, at, text)
	if err == nil {
		p.cache.keepDocument(sum, &parsedDocument{at: at, policies: found, leftOut: slices.Clone(p.leftOut[before:])})
	}
	return found, err
}

// hasMore reports whether a decoder has anything left but an empty document.
func hasMore(in *yamlv3.Decoder) bool {
	var next yamlv3.Node
	if err := in.Decode(&next); err != nil {
		return !errors.Is(err, io.EOF)
	}
	return next.Content[0].Tag != "!!null"
}

// document reads one YAML document. It may consist of comments only.
func (p *parser) document(ctx context.Context, at string, text []byte) ([]located, error) {
	if err := checkSize(text); err != nil {
		return nil, prefix(at, err)
	}
	var root yamlv3.Node
	in := yamlv3.NewDecoder(bytes.NewReader(text))
	if in.Decode(&root) == nil && hasMore(in) { // toJSON reports errors of syntax, but ignores what follows a document
		return nil, fmt.Errorf("%s: another document follows: put --- on a line of its own before it, and end lines with LF or CRLF", at)
	}
	if err := checkAliases(&root, len(text)); err != nil {
		return nil, prefix(at, err)
	}
	wrongNumbers := checkNumbers(&root, false) // now, so that the nodes are garbage while the text is converted
	asJSON, err := toJSON(text)
	if err != nil {
		return nil, errors.Join(prefix(at, err), prefix(at, correctSyntax(text)))
	}
	if string(asJSON) == "null" {
		return nil, nil
	}
	var object map[string]any
	if err := json.Unmarshal(asJSON, &object); err != nil {
		return nil, fmt.Errorf("%s: this is not a Kubernetes object: write a RateLimitPolicy in YAML or JSON", at)
	}
	found, err := p.object(ctx, at, object)
	if err != nil && strings.Contains(err.Error(), "must be of type") {
		err = errors.Join(err, prefix(at, correctValues(text)))
	}
	if wrongNumbers != nil && (len(found) > 0 || err != nil) { // other objects are skipped
		return nil, errors.Join(err, prefix(at, wrongNumbers))
	}
	return found, err
}

func (p *parser) object(ctx context.Context, at string, object map[string]any) ([]located, error) {
	apiVersion, _ := object["apiVersion"].(string)
	kind, _ := object["kind"].(string)
	group, _, _ := strings.Cut(apiVersion, "/")
	switch {
	case apiVersion == "" || kind == "":
		return nil, fmt.Errorf("%s: this is not a Kubernetes object: add an apiVersion and a kind", at)
	case kind == "List" || kind == p.schema.Kind+"List":
		return p.list(ctx, at, object)
	case group == v1alpha1.GroupVersion.Group && kind != "EnforcerPool", p.resembles(group, kind):
		p.objects++
		return p.policy(ctx, at, object)
	case group == v1alpha1.GroupVersion.Group && p.cache == nil:
		p.pools = append(p.pools, rawPool{object, at})
	}
	p.objects++
	p.leftOut = append(p.leftOut, leftOut{at, "its kind is " + kind + " of " + apiVersion})
	return nil, nil
}

// otherProduct is the API group of Kuadrant, which also has a kind RateLimitPolicy.
const otherProduct = "kuadrant.io"

// resembles reports whether an object is probably a policy with a typing error in its group or
// kind. Skipping it would drop its limits unnoticed.
func (p *parser) resembles(group, kind string) bool {
	kind = strings.TrimSuffix(strings.ToLower(kind), "list")
	if plural, ok := strings.CutSuffix(kind, "ies"); ok {
		kind = plural + "y"
	}
	return kind == strings.ToLower(p.schema.Kind) && group != otherProduct
}

// list reads the items of a List, as `kubectl get -o yaml` prints it.
func (p *parser) list(ctx context.Context, at string, object map[string]any) ([]located, error) {
	items, ok := object["items"].([]any)
	if !ok {
		return nil, fmt.Errorf("%s: items: set a list of objects", at)
	}
	var policies []located
	var errs []error
	for i, item := range items {
		at := fmt.Sprintf("%s, items[%d]", at, i)
		object, ok := item.(map[string]any)
		if !ok {
			errs = append(errs, fmt.Errorf("%s: this is not an object", at))
			continue
		}
		found, err := p.object(ctx, at, object)
		policies = append(policies, found...)
		errs = append(errs, err)
	}
	return policies, errors.Join(errs...)
}

// policy reads a RateLimitPolicy.
func (p *parser) policy(ctx context.Context, at string, object map[string]any) ([]located, error) {
	lacksNamespace := false
	if meta, ok := object["metadata"].(map[string]any); ok {
		if namespace, ok := meta["namespace"]; !ok || namespace == "" {
			meta["namespace"] = cmp.Or(p.namespace, "default")
			lacksNamespace = true
		}
		at = fmt.Sprintf("%s (%v/%v)", at, meta["namespace"], meta["name"])
	}
	policy, sum, err := p.cache.policy(object, func() (*v1alpha1.RateLimitPolicy, error) { return p.validate(ctx, object) })
	if err != nil {
		return nil, prefix(at, err)
	}
	return []located{{RateLimitPolicy: policy, at: at, lacksNamespace: lacksNamespace, digest: sum}}, nil
}

// validate checks a RateLimitPolicy as the API server does for a new object, and fills in its defaults.
func (p *parser) validate(ctx context.Context, object map[string]any) (*v1alpha1.RateLimitPolicy, error) {
	if err := p.schema.Check(ctx, object); err != nil {
		return nil, err
	}
	policy := &v1alpha1.RateLimitPolicy{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object, policy); err != nil {
		return nil, err
	}
	if policy.Generation == 0 {
		policy.Generation = 1 // as for a new object
	}
	return policy, nil
}

// prefix adds the position to an error, or to each of several joined errors.
func prefix(at string, err error) error {
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var errs []error
		for _, e := range joined.Unwrap() {
			errs = append(errs, fmt.Errorf("%s: %w", at, e))
		}
		return errors.Join(errs...)
	}
	return fmt.Errorf("%s: %w", at, err)
}

// nameOf returns the namespace and name of a policy.
func nameOf(l *located) types.NamespacedName {
	return types.NamespacedName{Namespace: l.Namespace, Name: l.Name}
}
