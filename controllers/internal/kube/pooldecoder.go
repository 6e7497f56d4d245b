package kube

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// UnreadableAnnotation lists the fields that are missing from the spec of a cached pool. It exists only in the cache.
const UnreadableAnnotation = "sluice.dev/unreadable"

// poolDecoder decodes pools for the cache. The CRD accepts quantities that Go rejects, such as 1e0.5, and others
// that take Go hours to decode. So it reads the spec only in the manager's namespace, and skips the bad values there.
type poolDecoder struct{ namespace string }

func (poolDecoder) restart() {}

func (d poolDecoder) decode(change watch.EventType, text []byte) (runtime.Object, error) {
	var parts struct {
		metav1.TypeMeta
		Metadata metav1.ObjectMeta `json:"metadata"`
		Spec     json.RawMessage   `json:"spec"`
		Status   json.RawMessage   `json:"status"`
	}
	if err := utiljson.Unmarshal(text, &parts); err != nil {
		return nil, err
	}
	pool := &v1alpha1.EnforcerPool{TypeMeta: parts.TypeMeta, ObjectMeta: parts.Metadata}
	if change == watch.Bookmark {
		return pool, nil
	}
	if utiljson.Unmarshal(parts.Status, &pool.Status) != nil {
		pool.Status = v1alpha1.EnforcerPoolStatus{} // the manager writes it again
	}
	if pool.Namespace != d.namespace {
		pool.ObjectMeta = identityOf(&pool.ObjectMeta)
		return pool, nil
	}
	delete(pool.Annotations, UnreadableAnnotation)
	if parts.Spec == nil || utiljson.Unmarshal(parts.Spec, &pool.Spec) == nil {
		return pool, nil
	}
	var spec map[string]any
	if err := utiljson.Unmarshal(parts.Spec, &spec); err != nil {
		return nil, fmt.Errorf("EnforcerPool %s: %w", pool.Name, err)
	}
	bad := removeUnreadable("spec", spec, func(part map[string]any) bool { _, err := poolSpecOf(part); return err == nil })
	metav1.SetMetaDataAnnotation(&pool.ObjectMeta, UnreadableAnnotation, Enumerate(bad))
	var err error
	pool.Spec, err = poolSpecOf(spec)
	return pool, err
}

func poolSpecOf(fields map[string]any) (spec v1alpha1.EnforcerPoolSpec, err error) {
	text, err := json.Marshal(fields)
	if err == nil {
		err = utiljson.Unmarshal(text, &spec)
	}
	return spec, err
}

// removeUnreadable deletes the innermost fields of an object that are not readable on their own, and describes them.
// A list counts as one field.
func removeUnreadable(path string, object map[string]any, readable func(map[string]any) bool) (bad []string) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		readableAs := func(value any) bool { return readable(map[string]any{name: value}) }
		if readableAs(object[name]) {
			continue
		}
		if inner, ok := object[name].(map[string]any); ok && readableAs(map[string]any{}) {
			bad = append(bad, removeUnreadable(path+"."+name, inner, func(part map[string]any) bool { return readableAs(part) })...)
			continue
		}
		value, _ := json.Marshal(object[name]) // it was decoded from JSON
		bad = append(bad, fmt.Sprintf("%s.%s: %s", path, name, Shorten(string(value), MaxRejection)))
		delete(object, name)
	}
	return bad
}

// CheckReadable returns an error if the cache has only a part of the spec of a pool.
func CheckReadable(pool *v1alpha1.EnforcerPool) error {
	if bad := pool.Annotations[UnreadableAnnotation]; bad != "" {
		return fmt.Errorf("the manager cannot read %s, so the enforcers keep their settings: write a quantity such as 500m or 2Gi", bad)
	}
	return nil
}

// identityOf returns the metadata that the manager needs of a team's object. The other fields can take a megabyte.
func identityOf(m *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: m.Namespace, Name: m.Name, UID: m.UID, ResourceVersion: m.ResourceVersion, Generation: m.Generation,
		CreationTimestamp: m.CreationTimestamp, DeletionTimestamp: m.DeletionTimestamp,
	}
}
