package dropin

import (
	"maps"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	// maxValueSeries is the highest number of label sets with values of entries. Clients choose these
	// values. Hits of further values have the labels of their rule.
	maxValueSeries = 10_000

	// maxLabels is the highest length of such labels together, in bytes.
	maxLabels = 1024
)

// labels identifies a series. Its texts depend on the naming.
type labels [3]string

// naming is a way to divide hits into series.
type naming uint8

const (
	byLabels naming = iota // domain, key1 and key2, as in the default mapping to Prometheus
	byName                 // only the first text: the name in StatsD, with all entries
	namings
)

// series has the hits with the same labels.
type series struct {
	total, within, near, over, shadowed atomic.Uint64

	pushed bool // a pusher has sent its counters; only its goroutine uses this
}

// hitNames has the names of series.counters.
var hitNames = [...]string{"total_hits", "within_limit", "near_limit", "over_limit", "shadow_mode"}

func (s *series) counters() [len(hitNames)]*atomic.Uint64 {
	return [...]*atomic.Uint64{&s.total, &s.within, &s.near, &s.over, &s.shadowed}
}

// seriesTable has all series of one naming. It is safe for concurrent use.
type seriesTable struct {
	naming   naming
	mu       sync.RWMutex
	ofRules  map[labels]*series
	ofValues map[labels]*series // has no labels of ofRules
}

func newSeriesTable(n naming) *seriesTable {
	return &seriesTable{naming: n, ofValues: map[labels]*series{}}
}

// setRules gives each rule its series, and drops those of earlier rules.
func (t *seriesTable) setRules(rules []*rule) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := map[labels]*series{}
	for _, r := range rules {
		l := r.labels(t.naming, r.Domain, nil)
		if next[l] == nil {
			next[l] = t.findLocked(l)
		}
		if next[l] == nil {
			next[l] = &series{}
		}
		r.series[t.naming] = next[l]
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
		return r.series[t.naming]
	}
	return t.ofValue(r.labels(t.naming, domain, entries), r.series[t.naming])
}

// ofValue returns the series for labels that a client has chosen. If there is no room, it returns otherwise.
func (t *seriesTable) ofValue(l labels, otherwise *series) *series {
	t.mu.RLock()
	s := t.findLocked(l)
	full := len(t.ofValues) >= maxValueSeries
	t.mu.RUnlock()
	switch {
	case s != nil:
		return s
	case full || len(l[0])+len(l[1])+len(l[2]) > maxLabels:
		return otherwise
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s = t.findLocked(l)
	if s == nil {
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
func (r *rule) labels(n naming, domain string, entries []request.Entry) (l labels) {
	names := []string{domain}
	levels := max(len(r.Path), len(entries))
	if n == byLabels {
		levels = min(levels, len(l)-1)
	}
	for i := range levels {
		names = append(names, r.levelName(i, entries))
	}
	name := statsDName(strings.Join(names, "."))
	if n == byName {
		return labels{name}
	}
	copy(l[:], strings.SplitN(name, ".", len(l)+1)) // a dot in a domain or a value begins the next label
	return l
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
	statsDSeparators = strings.NewReplacer(":", "_", "|", "_", "\n", "_")
	ipv4Address      = regexp.MustCompile(`\d{1,3}(\.\d{1,3}){3}`)
)

// statsDName replaces the separators of StatsD and the dots of IPv4 addresses by '_', as envoyproxy/ratelimit does.
func statsDName(name string) string {
	name = statsDSeparators.Replace(strings.ToValidUTF8(name[:min(len(name), 2*maxLabels)], "?"))
	return ipv4Address.ReplaceAllStringFunc(name, func(address string) string { return strings.ReplaceAll(address, ".", "_") })
}
