package kube

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Budgets for the limits of policies that are not accepted, in bytes as in limitsMemory. The budgets of their pools bound the
// accepted ones. Larger: rejected policies may exhaust the manager's 512 MiB. Smaller: many large policies that are applied
// at once take more rounds to be accepted.
const (
	maxUnacceptedOfNamespace = 16 << 20
	maxUnaccepted            = 64 << 20

	// smallPolicy is the size up to which a policy needs no budget. So a full budget keeps no ordinary policy out.
	smallPolicy = 8 << 10
)

// OutlineInterval is how often the manager looks for room for a policy that it has only as an outline.
const OutlineInterval = 2 * time.Second

// PolicyDecoder decodes policies for the cache. Above a budget it keeps only an outline: the policy without its limits and
// prices. It decides again with each event of the policy. Its zero value is ready, and it is safe for concurrent use.
type PolicyDecoder struct {
	mu         sync.Mutex
	kept       map[types.NamespacedName]int64 // the size of each policy that uses the budgets
	outlined   map[types.NamespacedName]int64 // the size that each outline would have
	namespaces map[string]int64
	total      int64
}

// IsOutline reports whether the cache lacks the limits of a policy. The CRD requires at least one.
func IsOutline(o any) bool {
	p, ok := o.(*v1alpha1.RateLimitPolicy)
	return ok && len(p.Spec.Limits) == 0
}

// outlineMessage is the message of the condition Accepted for an outline.
var outlineMessage = fmt.Sprintf("this large policy is not checked yet, because other policies that are not accepted fill the manager's memory for them "+
	"(%d MiB for a namespace, %d MiB for all): correct or delete those that are rejected", maxUnacceptedOfNamespace>>20, maxUnaccepted>>20)

// OutlinesOf returns the value of assemble.Input.Unchecked.
func OutlinesOf(policies []v1alpha1.RateLimitPolicy) map[types.NamespacedName]string {
	all := map[types.NamespacedName]string{}
	for i := range policies {
		if p := &policies[i]; IsOutline(p) {
			all[types.NamespacedName{Namespace: p.Namespace, Name: p.Name}] = outlineMessage
		}
	}
	return all
}

func (d *PolicyDecoder) restart() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.kept = nil
	d.outlined = nil
	d.namespaces = nil
	d.total = 0
}

func (d *PolicyDecoder) decode(change watch.EventType, text []byte) (runtime.Object, error) {
	p := &v1alpha1.RateLimitPolicy{}
	if err := utiljson.Unmarshal(text, p); err != nil || change == watch.Bookmark {
		return p, err // the CRD bounds all numbers of the spec, so teams cannot cause an error
	}
	size := limitsMemory(p.Spec.Limits) + pricesMemory(p.Spec.Usage)
	accepted := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionAccepted)
	inForce := accepted != nil && accepted.Status == metav1.ConditionTrue && accepted.ObservedGeneration == p.Generation
	if change == watch.Deleted || inForce || size <= smallPolicy {
		size = 0
	}
	if !d.reserve(types.NamespacedName{Namespace: p.Namespace, Name: p.Name}, size) {
		p.Spec.Limits = nil
		p.Spec.Usage = nil
	}
	slim(p)
	return p, nil
}

// reserve replaces what a policy uses of the budgets. If the new size does not fit, the policy uses nothing.
func (d *PolicyDecoder) reserve(name types.NamespacedName, size int64) (fits bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.kept == nil {
		d.kept = map[types.NamespacedName]int64{}
		d.outlined = map[types.NamespacedName]int64{}
		d.namespaces = map[string]int64{}
	}
	d.addLocked(name.Namespace, -d.kept[name])
	delete(d.kept, name)
	delete(d.outlined, name)
	switch {
	case size == 0:
	case !d.fitsLocked(name.Namespace, size):
		d.outlined[name] = size
		return false
	default:
		d.kept[name] = size
		d.addLocked(name.Namespace, size)
	}
	return true
}

func (d *PolicyDecoder) addLocked(namespace string, size int64) {
	d.total += size
	d.namespaces[namespace] += size
	if d.namespaces[namespace] == 0 {
		delete(d.namespaces, namespace)
	}
}

func (d *PolicyDecoder) fitsLocked(namespace string, size int64) bool {
	return d.namespaces[namespace]+size <= maxUnacceptedOfNamespace && d.total+size <= maxUnaccepted
}

// HasRoomFor reports whether the next event of an outline would bring its limits into the cache.
func (d *PolicyDecoder) HasRoomFor(name types.NamespacedName) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fitsLocked(name.Namespace, d.outlined[name])
}

// limitsMemory estimates the bytes of some limits in the cache and in their wire form, which share their texts. The largest
// limits that the API server stores stay below maxUnacceptedOfNamespace.
func limitsMemory(limits []v1alpha1.Limit) int64 {
	const limitBytes, overrideBytes, textBytes = 832, 512, 48
	size := 0
	for i := range limits {
		l := &limits[i]
		size += limitBytes + len(ptr.Deref(l.Cost, "")) + len(l.Rate.From.Requests) + len(l.Rate.From.StartDay)
		if c := l.Credits; c != nil {
			size += 2*textBytes + len(c.Bought) + len(c.Pack)
		}
		if l.InFlight != nil {
			size += len(ptr.Deref(l.InFlight.Slot, ""))
		}
		for _, e := range slices.Concat(l.When, l.Key) {
			size += textBytes + len(e)
		}
		for j := range l.Overrides {
			o := &l.Overrides[j]
			size += overrideBytes + len(o.Until)
			if o.Rate != nil {
				size += len(o.Rate.From.Requests) + len(o.Rate.From.StartDay)
			}
			for _, pattern := range o.Key {
				size += textBytes + len(pattern)
			}
			for _, e := range o.When {
				size += textBytes + len(e)
			}
		}
	}
	return int64(size)
}

// pricesMemory is limitsMemory for a price list. The argument may be nil.
func pricesMemory(usage *v1alpha1.UsageSource) (size int64) {
	const priceBytes = 448 // with four numbers, and the spare capacity of both lists
	if usage == nil {
		return 0
	}
	for i := range usage.Prices {
		size += priceBytes + int64(len(usage.Prices[i].Model))
	}
	return size
}
