package observe

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/process/discovery"
)

const (
	// failureGrace is how long after its last answer an enforcer counts as running although
	// requests to it fail. One lost answer must not change a status. With a poll each second,
	// a dead enforcer is still noticed within two seconds.
	failureGrace = 1250 * time.Millisecond

	// timeoutGrace is the same for an enforcer that answers too slowly. A busy machine must not
	// change the status of every policy back and forth.
	timeoutGrace = 5 * time.Second

	// peerTimeout is how long after the last message an enforcer counts as connected to another
	// one. Enforcers send each other a message at least every second.
	peerTimeout = 3 * time.Second

	// disconnectGrace is how long two enforcers may be disconnected before the pool is not ready.
	// New enforcers need a moment to connect, and stopped ones take a moment to disappear from
	// discovery.
	disconnectGrace = 5 * time.Second
)

// Observation is the state of the enforcers of a pool after one poll. It is immutable.
type Observation struct {
	PoolInputs

	Usage   map[types.UID]PolicyUsage
	traffic map[string]Traffic                    // by namespace
	calls   map[types.NamespacedName]callProblems // by policy
	tables  map[types.NamespacedName]TableState   // by the namespace and name of the table
}

// Enforcer is the last known state of one enforcer.
type Enforcer struct {
	Name         string
	Node         string // of Kubernetes; "" if it is unknown
	GossipPort   int    // 0 if it is unknown
	Problem      string // why its state is unknown; "" if it is known
	Version      string // of its program
	maxVersion   int    // of the documents that it reads; 0 if it has never answered
	Namespace    string // of a guest, as it says itself; may be ""
	Protection   string // that it enforces; "" for Open
	Digest       string // of the document it runs; "" for none
	Rejected     string // why it does not run a newer document; "" if it did not reject one
	NotStored    string // why its newest counts are only in its memory; "" if they are stored
	Keys         string // fingerprints of its gossip keys, first the one that seals
	Members      int    // enforcers that it is connected to, and itself; 0 if it does not report them
	Disconnected string // which part of the pool it is disconnected from; "" for none
	Database     DatabaseState
	Versions     PolicyVersions

	EarlierCounts report.EarlierCounts
	Checkpoints   checkpointState
	SidecarDenies bool
	HandingOver   bool
	WrongClocks   []string // the sorted names in report.State.WrongClocks
}

// PolicyVersion identifies a version of a policy and its content.
type PolicyVersion struct {
	UID        types.UID
	Generation int64
	Digest     report.Digest // of the content
}

// SameAs reports whether two versions have the same generation of the same policy.
func (v PolicyVersion) SameAs(other PolicyVersion) bool {
	return v.UID == other.UID && v.Generation == other.Generation
}

// DiffersFrom reports whether v is the same generation as other, with different content. Either
// the defaults of the pool changed in between, or an old enforcer does not know all fields.
func (v PolicyVersion) DiffersFrom(other PolicyVersion) bool {
	return v.SameAs(other) && v.Digest != other.Digest
}

// PolicyVersions has the version of each policy in a document. It is immutable.
type PolicyVersions map[types.NamespacedName]PolicyVersion

// Response is the result of a request to an enforcer: its state, or a problem.
type Response struct {
	State    *report.State  // without its policies
	Policies *PolicyReports // nil if the enforcer left them out
	Problem  string
	timedOut bool // the problem is a timeout
}

// grace returns how long after the last answer the problem of a response is ignored.
func (r Response) grace() time.Duration {
	if r.timedOut {
		return timeoutGrace
	}
	return failureGrace
}

// Tracker turns the responses of enforcers into observations. It is a state machine without a
// clock and without I/O.
type Tracker struct {
	enforcers map[string]*enforcerRecord // by their names in discovery
	documents map[string]PolicyVersions  // by digest: the published one, and those that enforcers run
	published string                     // digest of the published document
	limits    []limitID                  // of the last counters, to share the slice
	meter     usageMeter
	oldest    oldestReader
	tables    map[types.NamespacedName]TableState // of the last observation
	traffic   map[string]Traffic                  // the same
}

// enforcerRecord is the history of one enforcer.
type enforcerRecord struct {
	lastAnswer        time.Time     // zero: it never answered
	disconnectedSince time.Time     // zero: it is connected to all others
	state             *report.State // of the last answer
	counters          *Counters     // of the last answer with policies
}

// NewTracker returns a Tracker that has seen no enforcer.
func NewTracker() *Tracker {
	return &Tracker{enforcers: map[string]*enforcerRecord{}, documents: map[string]PolicyVersions{}, meter: newUsageMeter()}
}

// SetPublished stores the versions in the published document, so that enforcers can leave them
// out.
func (t *Tracker) SetPublished(digest string, versions PolicyVersions) {
	if digest != "" {
		t.documents[digest] = versions
		t.published = digest
	}
}

// KnownDocuments returns the digests of the documents whose policies enforcers can leave out.
// The list is empty when the next sample is due, because counters come with the policies.
func (t *Tracker) KnownDocuments(now time.Time) []string {
	if t.meter.due(now) {
		return nil
	}
	return slices.Collect(maps.Keys(t.documents))
}

// Observe makes an observation of the responses to one poll, by member name. It also reports
// whether some enforcer did not answer and its grace is not over.
func (t *Tracker) Observe(now time.Time, members []discovery.Endpoint, responses map[string]Response) (o *Observation, unanswered bool) {
	o = &Observation{}
	records := make(map[string]*enforcerRecord, len(members))
	states := make(map[string]*report.State, len(members))
	latest := make(map[string]*Counters, len(members))
	complete := true // every running enforcer reported its counters in this poll
	for _, m := range members {
		record := cmp.Or(t.enforcers[m.Name], &enforcerRecord{})
		records[m.Name] = record
		r := responses[m.Name]
		if r.State != nil {
			t.record(record, now, r)
		}
		e := Enforcer{Name: displayName(m, record.state), Node: m.Node, GossipPort: m.Ports["gossip"]}
		if record.state != nil {
			e.maxVersion = record.state.MaxVersion
		}
		if record.state != nil && now.Sub(record.lastAnswer) < r.grace() {
			unanswered = unanswered || r.State == nil
			complete = complete && r.Policies != nil
			e.SetState(record.state, t.documents[digestOf(record.state)])
			states[m.Name] = record.state
			latest[m.Name] = record.counters
		} else {
			e.Problem = cmp.Or(r.Problem, "does not answer")
		}
		o.Enforcers = append(o.Enforcers, e)
	}
	for i, m := range members {
		o.Enforcers[i].setPeers(now, records[m.Name], states)
	}
	o.Guests = guestsOf(states)
	o.Origin = OriginOf(states)
	o.traffic = trafficOf(states, t.traffic)
	t.traffic = o.traffic
	o.calls = callProblemsOf(states)
	o.tables = TablesOf(now, states, t.tables)
	t.tables = o.tables
	o.oldest = t.oldest.update(now, o.Enforcers, o.Guests)
	t.enforcers = records // without members that left
	t.dropDocuments()
	o.Usage = t.meter.view
	if complete {
		o.Usage = t.meter.measure(now, latest)
	}
	return o, unanswered
}

// record stores an answer in the history of an enforcer.
func (t *Tracker) record(e *enforcerRecord, now time.Time, r Response) {
	e.lastAnswer = now
	e.state = r.State
	if r.Policies == nil {
		return
	}
	e.counters = r.Policies.Counters(r.State, t.limits)
	t.limits = e.counters.limits
	if digest := digestOf(r.State); t.documents[digest] == nil {
		t.documents[digest] = r.Policies.versions()
	}
}

// dropDocuments removes documents that are not published and that no enforcer runs.
func (t *Tracker) dropDocuments() {
	used := map[string]bool{t.published: true}
	for _, e := range t.enforcers {
		if e.state != nil {
			used[digestOf(e.state)] = true
		}
	}
	maps.DeleteFunc(t.documents, func(digest string, _ PolicyVersions) bool { return !used[digest] })
}

// SetState copies what statuses need from the state that an enforcer has reported.
func (e *Enforcer) SetState(s *report.State, versions PolicyVersions) {
	e.Version = s.Version
	e.Digest = digestOf(s)
	e.Rejected = s.Refused
	e.Versions = versions
	e.Keys = strings.Join(s.GossipKeys, " ")
	e.NotStored = notStored(s.Storage)
	e.Checkpoints = checkpointStateOf(s.Checkpoints)
	e.Protection = s.Protection
	e.SidecarDenies = s.SidecarDenies
	e.HandingOver = s.HandingOver
	e.WrongClocks = slices.Sorted(maps.Keys(s.WrongClocks))
	e.Database = databaseStateOf(s)
	if s.Storage != nil {
		e.EarlierCounts = s.Storage.EarlierCounts
	}
}

// setPeers counts the enforcers that e is connected to. States has the running enforcers of the
// pool, with e.
func (e *Enforcer) setPeers(now time.Time, record *enforcerRecord, states map[string]*report.State) {
	if e.Problem != "" || record.state.Peers == nil {
		return
	}
	connected := map[string]bool{record.state.Node: true}
	for _, p := range record.state.Peers {
		if p.LastHeard != nil && record.state.Now.Sub(*p.LastHeard) < peerTimeout {
			connected[p.Node] = true
		}
	}
	e.Members = len(connected)
	missing := 0
	for _, other := range states {
		if !connected[other.Node] {
			missing++
		}
	}
	switch {
	case missing == 0:
		record.disconnectedSince = time.Time{}
	case record.disconnectedSince.IsZero():
		record.disconnectedSince = now
	case now.Sub(record.disconnectedSince) >= disconnectGrace:
		e.Disconnected = fmt.Sprintf("%s receives nothing from %d of %d other enforcers", e.Name, missing, len(states)-1)
	}
}

// displayName returns the name of an enforcer in messages. If discovery has only its address,
// it is the name that the enforcer reports.
func displayName(m discovery.Endpoint, state *report.State) string {
	_, _, err := net.SplitHostPort(m.Name)
	isAddress := err == nil || m.Name == m.Host
	if isAddress && state != nil && state.Node != "" {
		return state.Node
	}
	return m.Name
}

func digestOf(s *report.State) string {
	if s.Document == nil {
		return ""
	}
	return s.Document.Digest
}

// Lags reports whether any enforcer runs another document than the one with this digest.
func (o *Observation) Lags(digest string) bool {
	return slices.ContainsFunc(o.Enforcers, func(e Enforcer) bool { return e.Digest != digest })
}

// WhyDifferent describes why an enforcer runs a policy with other settings than published.
// Version is the version of its program.
func WhyDifferent(version string) string {
	return fmt.Sprintf("it has not loaded the current defaults of the pool yet, or its version %s does not know a field", version)
}
