package controllers

import (
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy/assemble"
)

// An enforcer rejects a whole document if it cannot read one policy. So the manager accepts only policies that the oldest
// enforcer or guest of the pool can read.

// Releases before version 6 of the document do not report the highest version that they read. Other signs give a lower bound.
const (
	firstVersion      = 2 // every release reads it
	versionOfCalls    = 4 // every release that counts calls, or can be a guest
	versionOfMinority = 5 // every release with the metric sluice_minority
)

// versionOfRefunds is read by every enforcer that accepts --protection, and so by each one that starts in a pod of the manager.
// The policies of a protected pool need it. So they are in force from the start, whatever spec.image is.
const versionOfRefunds = 6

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
func (o *oldestReader) update(now time.Time, enforcers, guests []enforcer) reader {
	next := oldestReader{lastSeen: now}
	mayBeHidden := o.guest
	for i, e := range slices.Concat(enforcers, guests) {
		r := reader{e.maxVersion, e.version, i >= len(enforcers)}
		if r.maxVersion != 0 && (next.maxVersion == 0 || r.maxVersion < next.maxVersion) {
			next.reader = r
			next.name = e.name
		}
		mayBeHidden = mayBeHidden || r.maxVersion == 0
	}
	if slices.ContainsFunc(guests, func(g enforcer) bool { return g.name == o.name }) {
		mayBeHidden = false
	}
	if held := o.maxVersion != 0 && next.maxVersion > o.maxVersion && mayBeHidden && now.Sub(o.lastSeen) < readerGrace; next.maxVersion != 0 && !held {
		*o = next
	}
	return o.reader
}

// maxVersionOf returns the highest version of the document that the enforcer of a response is known to read.
func maxVersionOf(r response) int {
	switch {
	case r.state.MaxVersion != 0:
		return r.state.MaxVersion
	case r.policies != nil && r.policies.hasCalls:
		return versionOfCalls
	}
	return firstVersion
}

// setMaxVersions sets the highest version of the document that each guest is known to read.
func setMaxVersions(guests []enforcer, states map[string]*report.State) {
	reported := map[string]int{}
	for _, s := range states {
		for _, g := range s.Guests {
			reported[g.Node] = max(reported[g.Node], g.MaxVersion)
		}
	}
	for i := range guests {
		guests[i].maxVersion = max(versionOfCalls, reported[guests[i].name])
	}
}

// oldestOf returns the reader that limits the new policies of a pool. The observation is nil before the first poll. Image is
// the manager's default.
func oldestOf(pool *v1alpha1.EnforcerPool, o *observation, image string) assemble.Reader {
	pinned := pool.Spec.Image != "" && pool.Spec.Image != image
	if o == nil || o.oldest.maxVersion == 0 {
		if o != nil && !pinned {
			return assemble.Reader{} // the pool will start enforcers of this release, or others do
		}
		return assemble.Reader{
			MaxVersion: versionOfRefunds, Remedy: "wait until one is ready",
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
		Problem: fmt.Sprintf("EnforcerPool %s has %s of release %q that is only known to read version %d", pool.Name, kind, shorten(o.oldest.release, maxRelease), o.oldest.maxVersion),
	}
}

// maxRelease is the longest version of a program in a message. Guests describe themselves.
const maxRelease = 80
