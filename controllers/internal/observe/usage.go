package observe

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
)

const (
	// SampleInterval is the time between two samples. Rates are averages over it.
	SampleInterval = 5 * time.Second

	// RefreshInterval is the shortest time between two changes of the usage in the status of
	// one policy. It limits the writes to the API server.
	RefreshInterval = 15 * time.Second

	// maxRefreshes is the highest number of policies of all pools whose usage changes with one
	// sample. It keeps the writes below five a second. If more than 72 policies change all the
	// time, each waits longer than RefreshInterval for its turn.
	maxRefreshes = 24

	// overAdmissionStep is by how many thousandths the over-admission must change to be shown
	// again.
	overAdmissionStep = 2
)

// PolicyUsage is the usage of the limits of a policy, in the order of the document. It is
// immutable.
type PolicyUsage []LimitUsage

// LimitUsage is the usage of one limit at all enforcers together.
type LimitUsage struct {
	Name         string
	ActiveKeys   int64
	Admitted     int64 // tokens per second
	Limited      int64 // tokens per second
	OverAdmitted int64 // thousandths of the admitted tokens that exceeded the limit

	// Calls per second. Their sum over the limits of a policy has each call once, see report.Usage.
	AdmittedCalls, LimitedCalls int64

	// LosesCosts means that the limit has denied costs of finished requests, and so lost them.
	LosesCosts bool

	Full, Resets bool // at some enforcer, see report.Usage

	Matching

	Waiting int64 // requests, at the last sample

	Shares *report.Shares // nil unless clients share the limit
}

// usageMeter turns cumulative counters into rates, and decides when a rate changed enough to be
// shown. It reads no clock.
type usageMeter struct {
	sampled time.Time            // time of the last sample; zero before the first
	base    map[string]*Counters // the last sample, by enforcer
	shown   map[types.UID]shownUsage
	view    map[types.UID]PolicyUsage // the usage in shown; replaced, never changed

	pool   string
	budget *RefreshBudget // shared with the meters of the other pools
}

type shownUsage struct {
	since time.Time // zero for a policy without any usage so far
	usage PolicyUsage
}

func newUsageMeter() usageMeter {
	return usageMeter{base: map[string]*Counters{}, shown: map[types.UID]shownUsage{}, budget: &RefreshBudget{}}
}

// measure returns the usage to show for each policy. Latest has the last counters of each running
// enforcer.
func (m *usageMeter) measure(now time.Time, latest map[string]*Counters) map[types.UID]PolicyUsage {
	if m.sampled.IsZero() {
		m.sampled = now
		m.base = latest
		return nil
	}
	if !m.due(now) {
		return m.view
	}
	m.show(now, Rates(m.base, latest))
	m.sampled = now
	m.base = latest
	m.view = make(map[types.UID]PolicyUsage, len(m.shown))
	for uid, s := range m.shown {
		m.view[uid] = s.usage
	}
	return m.view
}

// show updates the shown usage. If too many policies changed, those that waited longest come
// first.
func (m *usageMeter) show(now time.Time, latest map[types.UID]PolicyUsage) {
	// A policy that is missing in a single sample keeps its usage.
	maps.DeleteFunc(m.shown, func(uid types.UID, s shownUsage) bool {
		return latest[uid] == nil && now.Sub(s.since) >= RefreshInterval
	})
	var changed []types.UID
	for uid, usage := range latest {
		switch s, known := m.shown[uid]; {
		case !known && usage.Idle():
			// Without a time, so that the first usage is shown at once. The status has zeros
			// already.
			m.shown[uid] = shownUsage{usage: usage}
		case !known || now.Sub(s.since) >= RefreshInterval && usage.Differs(s.usage):
			changed = append(changed, uid)
		}
	}
	slices.SortFunc(changed, func(a, b types.UID) int {
		return cmp.Or(m.shown[a].since.Compare(m.shown[b].since), cmp.Compare(a, b))
	})
	turns := m.budget.take(m.pool, now, len(changed))
	for _, uid := range changed[:turns] {
		m.shown[uid] = shownUsage{now, latest[uid]}
	}
}

// due reports whether it is time for the next sample.
func (m *usageMeter) due(now time.Time) bool { return now.Sub(m.sampled) >= SampleInterval }

// Rates returns the usage between two samples, added up over the enforcers.
func Rates(before, after map[string]*Counters) map[types.UID]PolicyUsage {
	totals := map[types.UID][]total{}
	for name, c := range after {
		base := c.baseline(before[name])
		elapsed := c.now.Sub(base.now)
		if elapsed <= 0 {
			continue
		}
		previous := base.countsBefore(c)
		for i, l := range c.limits {
			// At least a second, so that a new enforcer does not show a high rate.
			totals[l.uid] = addTotal(totals[l.uid], l.name, c.counts[i], previous[i], max(elapsed, time.Second))
		}
	}
	usage := make(map[types.UID]PolicyUsage, len(totals))
	for uid, limits := range totals {
		list := make(PolicyUsage, len(limits))
		for i, l := range limits {
			list[i] = l.round()
		}
		usage[uid] = list
	}
	return usage
}

// total is the sum for one limit, before rounding. Rates are in tokens per second.
type total struct {
	name                            string
	activeKeys, waiting             int64
	admitted, limited, overAdmitted float64
	admittedCalls, limitedCalls     float64
	losesCosts, full, resets        bool
	Matching
	shares *report.Shares
}

func (t *total) round() LimitUsage {
	whole := func(v float64) int64 { return int64(math.Round(min(v, 1<<62))) }
	return LimitUsage{t.name, t.activeKeys, whole(t.admitted), whole(t.limited), t.overAdmission(), whole(t.admittedCalls), whole(t.limitedCalls), t.losesCosts, t.full, t.resets, t.known(), t.waiting, t.shares}
}

// overAdmission returns the over-admitted part of the admitted tokens, in thousandths.
func (t *total) overAdmission() int64 {
	if t.overAdmitted <= 0 {
		return 0
	}
	return int64(math.Round(min(1000, 1000*t.overAdmitted/max(t.admitted, t.overAdmitted))))
}

// addTotal adds the usage of a limit at one enforcer to the totals of its policy.
func addTotal(totals []total, limit string, now, before limitCounters, elapsed time.Duration) []total {
	i := slices.IndexFunc(totals, func(t total) bool { return t.name == limit })
	if i < 0 {
		i = len(totals)
		totals = append(totals, total{name: limit})
	}
	t := &totals[i]
	seconds := elapsed.Seconds()
	t.activeKeys = now.usage().AddKeys(t.activeKeys)
	used, calls := now.usage().Since(before.usage()), now.calls.Since(before.calls)
	t.admitted += float64(used.Admitted) / seconds
	t.limited += float64(used.Limited) / seconds
	t.overAdmitted += float64(used.OverAdmitted) / 1000 / seconds // reported in thousandths
	t.admittedCalls += float64(calls.Admitted) / seconds
	t.limitedCalls += float64(calls.Limited) / seconds
	t.losesCosts = t.losesCosts || now.losesCosts
	t.full = t.full || now.full
	t.resets = t.resets || now.resets
	t.Matching = t.or(now.Matching)
	t.waiting += int64(now.waiting)
	t.shares = cmp.Or(now.shares, t.shares)
	return totals
}

// Idle reports whether no client uses any of the limits.
func (u PolicyUsage) Idle() bool {
	return !slices.ContainsFunc(u, func(l LimitUsage) bool {
		return l.ActiveKeys != 0 || l.Admitted != 0 || l.Limited != 0 || l.LimitedCalls != 0 || l.Full || l.Waiting != 0
	})
}

// Differs reports whether u differs visibly from the shown usage: in the names of the limits, or
// in a number that is not similar.
func (u PolicyUsage) Differs(shown PolicyUsage) bool {
	return !slices.EqualFunc(u, shown, func(a, b LimitUsage) bool {
		step := max(a.OverAdmitted, b.OverAdmitted) - min(a.OverAdmitted, b.OverAdmitted)
		return a.Name == b.Name && Similar(a.ActiveKeys, b.ActiveKeys) && Similar(a.Admitted, b.Admitted) &&
			Similar(a.Limited, b.Limited) && Similar(a.AdmittedCalls, b.AdmittedCalls) && Similar(a.LimitedCalls, b.LimitedCalls) &&
			step <= overAdmissionStep && a.LosesCosts == b.LosesCosts && a.Full == b.Full && a.Resets == b.Resets &&
			a.Matching == b.Matching && Similar(a.Waiting, b.Waiting) && similarShares(a.Shares, b.Shares)
	})
}

// Similar reports whether two numbers differ by at most a tenth of the larger one. Zero is
// similar to zero only.
func Similar(a, b int64) bool {
	if a == 0 || b == 0 {
		return a == b
	}
	distance := max(a, b) - min(a, b)
	return distance <= max(a, b)/10
}
