package dropin

import (
	"maps"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/enforcer/request"
)

const (
	// maxValueSeries is the highest number of label sets with values of entries. Clients choose these
	// values. Hits of further values have the labels of their rule.
	maxValueSeries = 10_000

	// maxLabels is the highest length of such labels together, in bytes.
	maxLabels = 1024
)

// labels has the values of domain, key1 and key2.
type labels [3]string

// series has the hits with the same labels.
type series struct{ total, within, near, over, shadowed atomic.Uint64 }

// seriesTable has all series of a Service. It is safe for concurrent use.
type seriesTable struct {
	mu       sync.RWMutex
	ofRules  map[labels]*series
	ofValues map[labels]*series // has no labels of ofRules
}

// setRules gives each rule its series, and drops those of earlier rules.
func (t *seriesTable) setRules(rules []*rule) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[labels]*series{}
	for _, r := range rules {
		l := r.labels(r.Domain, nil)
		if next[l] == nil {
			next[l] = t.findLocked(l)
		}
		if next[l] == nil {
			next[l] = &series{}
		}
		r.series = next[l]
		delete(t.ofValues, l)
	}
	t.ofRules = next
}

func (t *seriesTable) findLocked(l labels) *series {
	if s := t.ofRules[l]; s != nil {
		return s
	}
	return t.ofValues[l]
}

// of returns the series for a descriptor, or nil if it has none.
func (t *seriesTable) of(r *rule, domain string, entries []request.Entry) *series {
	if !r.byValue {
		return r.series
	}
	l := r.labels(domain, entries)
	t.mu.RLock()
	s, full := t.findLocked(l), len(t.ofValues) >= maxValueSeries
	t.mu.RUnlock()
	switch {
	case s != nil:
		return s
	case full || len(l[0])+len(l[1])+len(l[2]) > maxLabels:
		return r.series
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if s = t.findLocked(l); s == nil {
		s = &series{}
		t.ofValues[labels{strings.Clone(l[0]), strings.Clone(l[1]), strings.Clone(l[2])}] = s // not the rest of a long value
	}
	return s
}

// all returns a copy of the table, so that a slow scrape delays no call.
func (t *seriesTable) all() map[labels]*series {
	t.mu.RLock()
	defer t.mu.RUnlock()
	out := make(map[labels]*series, len(t.ofRules)+len(t.ofValues))
	maps.Copy(out, t.ofRules)
	maps.Copy(out, t.ofValues)
	return out
}

// labels returns the labels for the entries of a descriptor. Without entries it returns those of the rule.
func (r *rule) labels(domain string, entries []request.Entry) labels {
	names := []string{domain}
	for i := range min(2, max(len(r.Path), len(entries))) {
		names = append(names, r.levelName(i, entries))
	}
	return labelsOf(strings.Join(names, "."))
}

func (r *rule) levelName(i int, entries []request.Entry) string {
	if i < len(r.Path) {
		switch n := r.Path[i]; {
		case entries == nil:
			return n.Name()
		case !n.Shared && (r.Detailed || n.ValueToMetric):
		case n.HasKeyPattern():
			return entries[i].Key + "_" + n.Name()
		default:
			return n.Name()
		}
	}
	if entries[i].Value == "" && !r.Detailed {
		return entries[i].Key
	}
	return entries[i].Key + "_" + entries[i].Value
}

var (
	statsDSeparators = strings.NewReplacer(":", "_", "|", "_")
	ipv4Address      = regexp.MustCompile(`\d{1,3}(\.\d{1,3}){3}`)
)

// labelsOf divides a name of StatsD at its dots, as envoyproxy/ratelimit does. The dots of an IPv4 address
// become '_'. Any other dot in a domain or a value begins the next label.
func labelsOf(name string) (l labels) {
	name = statsDSeparators.Replace(strings.ToValidUTF8(name[:min(len(name), 2*maxLabels)], "?"))
	name = ipv4Address.ReplaceAllStringFunc(name, func(address string) string { return strings.ReplaceAll(address, ".", "_") })
	copy(l[:], strings.SplitN(name, ".", len(l)+1))
	return l
}
