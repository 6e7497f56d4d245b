package controllers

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

// observation is the state of the enforcers of a pool after one poll. It is immutable.
type observation struct {
	poolInputs

	usage   map[types.UID]policyUsage
	traffic map[string]traffic                    // by namespace
	calls   map[types.NamespacedName]callProblems // by policy
	tables  map[types.NamespacedName]tableState   // by the namespace and name of the table
}

// enforcer is the last known state of one enforcer.
type enforcer struct {
	name         string
	node         string // of Kubernetes; "" if it is unknown
	gossipPort   int    // 0 if it is unknown
	problem      string // why its state is unknown; "" if it is known
	version      string // of its program
	maxVersion   int    // of the documents that it reads; 0 if it has never answered
	namespace    string // of a guest, as it says itself; may be ""
	protection   string // that it enforces; "" for Open
	digest       string // of the document it runs; "" for none
	rejected     string // why it does not run a newer document; "" if it did not reject one
	notStored    string // why its newest counts are only in its memory; "" if they are stored
	keys         string // fingerprints of its gossip keys, first the one that seals
	members      int    // enforcers that it is connected to, and itself; 0 if it does not report them
	disconnected string // which part of the pool it is disconnected from; "" for none
	database     databaseState
	versions     policyVersions

	earlierCounts report.EarlierCounts
	checkpoints   checkpointState
	sidecarDenies bool
	handingOver   bool
	wrongClocks   []string // the sorted names in report.State.WrongClocks
}

// policyVersion identifies a version of a policy and its content.
type policyVersion struct {
	uid        types.UID
	generation int64
	digest     report.Digest // of the content
}

// sameAs reports whether two versions have the same generation of the same policy.
func (v policyVersion) sameAs(other policyVersion) bool {
	return v.uid == other.uid && v.generation == other.generation
}

// differsFrom reports whether v is the same generation as other, with different content. Either
// the defaults of the pool changed in between, or an old enforcer does not know all fields.
func (v policyVersion) differsFrom(other policyVersion) bool {
	return v.sameAs(other) && v.digest != other.digest
}

// policyVersions has the version of each policy in a document. It is immutable.
type policyVersions map[types.NamespacedName]policyVersion

// response is the result of a request to an enforcer: its state, or a problem.
type response struct {
	state    *report.State  // without its policies
	policies *policyReports // nil if the enforcer left them out
	problem  string
	timedOut bool // the problem is a timeout
}

// grace returns how long after the last answer the problem of a response is ignored.
func (r response) grace() time.Duration {
	if r.timedOut {
		return timeoutGrace
	}
	return failureGrace
}

// tracker turns the responses of enforcers into observations. It is a state machine without a
// clock and without I/O.
type tracker struct {
	enforcers map[string]*enforcerRecord // by their names in discovery
	documents map[string]policyVersions  // by digest: the published one, and those that enforcers run
	published string                     // digest of the published document
	limits    []limitID                  // of the last counters, to share the slice
	meter     usageMeter
	oldest    oldestReader
	tables    map[types.NamespacedName]tableState // of the last observation
	traffic   map[string]traffic                  // the same
}

// enforcerRecord is the history of one enforcer.
type enforcerRecord struct {
	lastAnswer        time.Time     // zero: it never answered
	disconnectedSince time.Time     // zero: it is connected to all others
	state             *report.State // of the last answer
	counters          *counters     // of the last answer with policies
}

func newTracker() *tracker {
	return &tracker{enforcers: map[string]*enforcerRecord{}, documents: map[string]policyVersions{}, meter: newUsageMeter()}
}

// setPublished stores the versions in the published document, so that enforcers can leave them
// out.
func (t *tracker) setPublished(digest string, versions policyVersions) {
	if digest != "" {
		t.documents[digest] = versions
		t.published = digest
	}
}

// knownDocuments returns the digests of the documents whose policies enforcers can leave out.
// The list is empty when the next sample is due, because counters come with the policies.
func (t *tracker) knownDocuments(now time.Time) []string {
	if t.meter.due(now) {
		return nil
	}
	return slices.Collect(maps.Keys(t.documents))
}

// observe makes an observation of the responses to one poll, by member name. It also reports
// whether some enforcer did not answer and its grace is not over.
func (t *tracker) observe(now time.Time, members []discovery.Endpoint, responses map[string]response) (o *observation, unanswered bool) {
	o = &observation{}
	records := make(map[string]*enforcerRecord, len(members))
	states := make(map[string]*report.State, len(members))
	latest := make(map[string]*counters, len(members))
	complete := true // every running enforcer reported its counters in this poll
	for _, m := range members {
		record := cmp.Or(t.enforcers[m.Name], &enforcerRecord{})
		records[m.Name] = record
		r := responses[m.Name]
		if r.state != nil {
			t.record(record, now, r)
		}
		e := enforcer{name: displayName(m, record.state), node: m.Node, gossipPort: m.Ports["gossip"]}
		if record.state != nil {
			e.maxVersion = record.state.MaxVersion
		}
		if record.state != nil && now.Sub(record.lastAnswer) < r.grace() {
			unanswered = unanswered || r.state == nil
			complete = complete && r.policies != nil
			e.setState(record.state, t.documents[digestOf(record.state)])
			states[m.Name] = record.state
			latest[m.Name] = record.counters
		} else {
			e.problem = cmp.Or(r.problem, "does not answer")
		}
		o.enforcers = append(o.enforcers, e)
	}
	for i, m := range members {
		o.enforcers[i].setPeers(now, records[m.Name], states)
	}
	o.guests = guestsOf(states)
	o.origin = originOf(states)
	o.traffic = trafficOf(states, t.traffic)
	t.traffic = o.traffic
	o.calls = callProblemsOf(states)
	o.tables = tablesOf(now, states, t.tables)
	t.tables = o.tables
	o.oldest = t.oldest.update(now, o.enforcers, o.guests)
	t.enforcers = records // without members that left
	t.dropDocuments()
	o.usage = t.meter.view
	if complete {
		o.usage = t.meter.measure(now, latest)
	}
	return o, unanswered
}

// record stores an answer in the history of an enforcer.
func (t *tracker) record(e *enforcerRecord, now time.Time, r response) {
	e.lastAnswer = now
	e.state = r.state
	if r.policies == nil {
		return
	}
	e.counters = r.policies.counters(r.state, t.limits)
	t.limits = e.counters.limits
	if digest := digestOf(r.state); t.documents[digest] == nil {
		t.documents[digest] = r.policies.versions()
	}
}

// dropDocuments removes documents that are not published and that no enforcer runs.
func (t *tracker) dropDocuments() {
	used := map[string]bool{t.published: true}
	for _, e := range t.enforcers {
		if e.state != nil {
			used[digestOf(e.state)] = true
		}
	}
	maps.DeleteFunc(t.documents, func(digest string, _ policyVersions) bool { return !used[digest] })
}

func (e *enforcer) setState(s *report.State, versions policyVersions) {
	e.version = s.Version
	e.digest = digestOf(s)
	e.rejected = s.Refused
	e.versions = versions
	e.keys = strings.Join(s.GossipKeys, " ")
	e.notStored = notStored(s.Storage)
	e.checkpoints = checkpointStateOf(s.Checkpoints)
	e.protection = s.Protection
	e.sidecarDenies = s.SidecarDenies
	e.handingOver = s.HandingOver
	e.wrongClocks = slices.Sorted(maps.Keys(s.WrongClocks))
	e.database = databaseStateOf(s)
	if s.Storage != nil {
		e.earlierCounts = s.Storage.EarlierCounts
	}
}

// setPeers counts the enforcers that e is connected to. States has the running enforcers of the
// pool, with e.
func (e *enforcer) setPeers(now time.Time, record *enforcerRecord, states map[string]*report.State) {
	if e.problem != "" || record.state.Peers == nil {
		return
	}
	connected := map[string]bool{record.state.Node: true}
	for _, p := range record.state.Peers {
		if p.LastHeard != nil && record.state.Now.Sub(*p.LastHeard) < peerTimeout {
			connected[p.Node] = true
		}
	}
	e.members = len(connected)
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
		e.disconnected = fmt.Sprintf("%s receives nothing from %d of %d other enforcers", e.name, missing, len(states)-1)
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

// lags reports whether any enforcer runs another document than the one with this digest.
func (o *observation) lags(digest string) bool {
	return slices.ContainsFunc(o.enforcers, func(e enforcer) bool { return e.digest != digest })
}
