package observe

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/controllers/internal/kube"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// readerGrace is how long an old guest counts after it was last reported. A guest is missing for a few seconds when its host
// stops. It is also how long a new enforcer that has not answered yet may be an old one.
const readerGrace = 10 * time.Second

// reader is a kind of enforcer or guest that loads documents. The zero value means that none is known.
type reader struct {
	maxVersion int    // of the document
	release    string // version of its program
	guest      bool
}

// oldestReader follows the reader of a pool with the lowest version.
type oldestReader struct {
	reader
	name     string
	lastSeen time.Time
}

// update returns the oldest reader after a poll. Without any answer, the last one stays.
func (o *oldestReader) update(now time.Time, enforcers, guests []Enforcer) reader {
	next := oldestReader{lastSeen: now}
	mayBeHidden := o.guest
	for i, e := range slices.Concat(enforcers, guests) {
		r := reader{e.maxVersion, e.Version, i >= len(enforcers)}
		if r.maxVersion != 0 && (next.maxVersion == 0 || r.maxVersion < next.maxVersion) {
			next.reader = r
			next.name = e.Name
		}
		mayBeHidden = mayBeHidden || r.maxVersion == 0
	}
	if slices.ContainsFunc(guests, func(g Enforcer) bool { return g.Name == o.name }) {
		mayBeHidden = false
	}
	if held := o.maxVersion != 0 && next.maxVersion > o.maxVersion && mayBeHidden && now.Sub(o.lastSeen) < readerGrace; next.maxVersion != 0 && !held {
		*o = next
	}
	return o.reader
}

// OldestOf returns the reader that limits the new policies of a pool. The observation is nil before the first poll. Image is
// the manager's default.
func OldestOf(pool *v1alpha1.EnforcerPool, o *Observation, image string) assemble.Reader {
	pinned := pool.Spec.Image != "" && pool.Spec.Image != image
	if o == nil || o.oldest.maxVersion == 0 {
		if o != nil && !pinned {
			return assemble.Reader{} // the pool will start enforcers of this release, or others do
		}
		return assemble.Reader{
			MaxVersion: policy.BaseVersion, Remedy: "wait until one is ready",
			Problem: fmt.Sprintf("no enforcer of EnforcerPool %s has reported yet what its spec.image reads", pool.Name),
		}
	}
	kind := "an enforcer"
	remedy := "upgrade the enforcers"
	switch {
	case o.oldest.guest:
		kind = "a guest"
		remedy = "upgrade the guests, such as the module in Envoy"
	case pinned:
		remedy = "ask the pool's administrator to update or remove spec.image"
	case pool.Spec.ServiceName == "":
		remedy = "wait for the end of the pool's rollout"
	}
	return assemble.Reader{
		MaxVersion: o.oldest.maxVersion, Remedy: remedy,
		Problem: fmt.Sprintf("EnforcerPool %s has %s of release %q that reads only version %d", pool.Name, kind, kube.Shorten(o.oldest.release, maxRelease), o.oldest.maxVersion),
	}
}

// maxRelease is the longest version of a program in a message. Guests describe themselves.
const maxRelease = 80
