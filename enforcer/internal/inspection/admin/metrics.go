package admin

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluice-dev/sluice/internal/format/report"
)

// Usage is how much clients used one limit since the enforcer started.
type Usage struct {
	Namespace, Policy, Limit string

	ActiveKeys        int64
	Admitted, Limited int64   // tokens
	OverAdmitted      float64 // tokens admitted above the limit
	Uncounted         int64   // tokens denied after their work was done

	Mode                        string // Enforce or Shadow
	AdmittedCalls, LimitedCalls int64  // as in report.Usage.Calls

	Full          bool   // as in report.Usage
	Lost, Refused uint64 // counters or holds, and requests, that had no room

	Bans   bool // the limit has a ban
	Banned int  // clients that this enforcer owns
}

// Estimates counts the requests for which one limit did not learn the cost from the response, for one reason.
type Estimates struct {
	Namespace, Policy, Limit, Reason string
	Requests                         uint64
}

// Refunds counts the calls with a negative cost for one limit. The names are empty for limits that
// callers send.
type Refunds struct {
	Namespace, Policy, Limit string
	Granted, Refused         uint64
}

// Traffic counts the frames in one direction and protocol since the start.
type Traffic struct {
	Direction, Protocol string // "sent" or "received", "udp" or "tcp"
	Frames, Bytes       uint64
}

// Counts are the values of the enforcer's metrics: counters since its start, and gauges.
type Counts struct {
	Limits  []Usage
	Refunds []Refunds // only limits that have had one

	Queues []Queue // only limits with wait
	Slots  []Slots // only limits with inFlight

	Estimates []Estimates // only limits and reasons that have had one

	Keys, MaxKeys    int
	Evicted, Expired uint64
	StoreBytes       int64

	Exact Exact

	SmallDecided map[string]uint64 // requests that needed the approval of an owner, by what decided them

	OpenHolds                  int
	ExpiredHolds, RefusedHolds uint64

	Frames                       []Traffic         // messages about counters, by direction and protocol
	PacketsSent, PacketsReceived uint64            // membership datagrams
	FramesDropped                map[string]uint64 // frames and membership datagrams, by reason: a fixed set
	FramesPassedOn               uint64            // frames forwarded between two other enforcers
	GossipKeys                   int               // keys in force; 0: messages are not encrypted

	TLS *TLS // nil: plain text

	APIServerLost bool // the enforcer cannot watch the API server
	JournalFailed bool // the enforcer cannot write its journal
	StorageFailed bool // the enforcer cannot store its counts

	Checkpoints *report.Checkpoints // nil: it uses no Secrets for its usage
	Stored      int                 // counters on disk or in the database

	Database *report.Database // nil without PostgreSQL

	Tables       []report.Table
	WithoutTable uint64    // limits that requests could not be checked against
	Now          time.Time // for the age of Tables

	Incomplete bool // the enforcer started without the counts of some peers
	Minority   bool // it reaches at most half of its pool
	Paused     bool // all its limits only count

	WrongClocks int // enforcers whose clocks are far from the time of the pool

	ExpressionErrors uint64
	Peers            int // peers that sent a message in the last seconds
	PeersOverTCP     int // peers that UDP does not reach
	Digest           string
	Version          string
	Revision         string // the commit of the program
}

// Exact counts the work for limits with sharing Exact.
type Exact struct {
	Counters, Leases int
	Silent           int               // peers that do not answer
	Decided          map[string]uint64 // decisions, by what decided them: a fixed set
	Waits            uint64
}

// TLS describes the certificate in force.
type TLS struct {
	Expires time.Time // when the certificate expires
	Stale   bool      // the files have changed, but the new ones are invalid
}

// Collector exports Counts. Policies bound the number of its labels, because a client's key is
// never a label.
type Collector struct{ read func() Counts }

// NewCollector returns a Collector that calls read at each scrape.
func NewCollector(read func() Counts) *Collector { return &Collector{read} }

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("sluice_"+name, help, labels, nil)
}

var (
	limitTokens = desc("limit_tokens_total", "Tokens that requests asked of a limit, by outcome: admitted, or limited (denied, or in mode Shadow: would have been denied).", "namespace", "policy", "limit", "outcome")
	policyCalls = desc("policy_calls_total", "Calls of a policy, by outcome: admitted, or limited. A policy counts each call once, at the first limit that denied it, or else at the first that applied. With mode Enforce, limited calls were denied. With mode Shadow, they would have been.", "namespace", "policy", "limit", "mode", "outcome")
	overTokens  = desc("limit_over_admitted_tokens_total", "Tokens that the pool admitted above the limit, for the counters that this enforcer owns. As many are denied afterwards. The over-admission ratio is the sum over all enforcers, divided by the sum of limit_tokens_total with outcome admitted.", "namespace", "policy", "limit")
	uncounted   = desc("limit_uncounted_tokens_total", "Costs of work that is done, which the limit denied and did not count. Its callers ask with a cost of 0 first, so it needs charge: Always.", "namespace", "policy", "limit")
	refunds     = desc("limit_refunds_total", "Calls with a negative cost for a limit, by outcome: granted, or refused (by refunds: Deny). A limit has this metric from its first refund on. The other labels are empty for limits that callers send. Settlements and returned slots do not count.", "namespace", "policy", "limit", "outcome")
	estimates   = desc("limit_costs_estimated_total", "Requests whose cost from the response was unknown, so that a limit charged an estimate, by reason: aborted (the response ended early), incomplete (it had no final usage, or the settlement lacked what the cost reads), or failed (the expression). Each guest counts its own.", "namespace", "policy", "limit", "reason")
	limitFull   = desc("limit_full", "1 for ten minutes after a limit has lacked room for a counter, a hold or a slot. A limit has this metric from the first time on.", "namespace", "policy", "limit")
	noRoom      = desc("limit_no_room_total", "Times that a limit has lacked room, by effect: lost (a counter or hold was evicted, or not shared or stored) or refused (a request was denied). A limit has this metric from the first time on.", "namespace", "policy", "limit", "effect")
	activeKeys  = desc("limit_active_keys", "Clients that have used some of a limit's quota.", "namespace", "policy", "limit")
	banned      = desc("limit_banned_clients", "Banned clients of a limit with a ban. One enforcer counts each client, so add up the pool. A ban may count for ten seconds after its end.", "namespace", "policy", "limit")
	keys        = desc("keys", "Counters in memory.")
	maxKeys     = desc("keys_max", "Highest number of counters in memory.")
	evicted     = desc("keys_evicted_total", "Counters dropped because memory was full. If this grows, raise --max-keys.")
	expired     = desc("keys_expired_total", "Counters dropped because the client's quota has reset.")
	storeBytes  = desc("store_bytes", "Memory of the counters, in bytes.")
	frames      = desc("gossip_frames_total", "Frames with counts between enforcers, by direction (sent, received) and protocol (udp, tcp).", "direction", "protocol")
	frameBytes  = desc("gossip_bytes_total", "Bytes of these frames with their envelopes, by direction and protocol.", "direction", "protocol")
	dropped     = desc("gossip_frames_dropped_total", "Frames and membership datagrams that were dropped, by reason.", "reason")
	passedOn    = desc("gossip_frames_passed_on_total", "Frames forwarded between two peers that do not reach each other. If this grows, look for a broken link.")
	packets     = desc("membership_packets_total", "Membership datagrams, by direction. Enforcers find out with them which peers are reachable.", "direction")
	gossipKeys  = desc("gossip_keys", "Keys of the gossip key file in force. With 0, messages between enforcers are not encrypted. During a rotation it is 2.")
	tlsExpires  = desc("tls_certificate_expiration_timestamp_seconds", "When the certificate in force expires, in seconds since 1970. Absent without TLS.")
	tlsReload   = desc("tls_last_reload_successful", "1 if the current TLS files are in force. 0 if they are invalid, so that the previous certificate stays in force. Absent without TLS.")
	exactKeys   = desc("exact_counters", "Counters of limits with sharing Exact in memory, both owned by this enforcer and copied as a backup.")
	exactLeases = desc("exact_leases", "Counters of other owners for which this enforcer holds leased tokens.")
	exactSilent = desc("exact_silent_peers", "Owners of counters that do not answer. While this is above 0, onUnreachable of the limits decides for their counters.")
	exactTaken  = desc("exact_decisions_total", "Charges of limits with sharing Exact, by what decided them: owner (this enforcer owns the counter), lease (tokens leased before), late (denied, because the owner did not answer in time), unreachable (onUnreachable) or full (denied, because memory was full: raise --max-keys).", "by")
	smallTaken  = desc("small_decisions_total", "Charges of small limits, and of sudden bursts at large ones, that needed the approval of the key's owner, by what decided them. With owner, its answer did. Otherwise this enforcer decided alone, so a burst could exceed the limit: late (no answer within 10 ms), unreachable (the owner was silent or had another policy, or the pool was split or only partly upgraded) or flood (the limit admitted over 1,000 requests a second here).", "by")
	exactWaits  = desc("exact_waits_total", "Times that a request waited for the owner of its counter.")
	openHolds   = desc("holds_open", "Holds of tokens that are neither settled nor expired, for those that this enforcer owns. A reservation has a hold for each long limit or budget, and one for all its other limits. Slots do not count.")
	holdsLate   = desc("holds_expired_total", "Holds of tokens that were not settled before their timeout. If this grows, callers crash, forget to settle, or need a longer timeout.")
	holdsFull   = desc("holds_refused_total", "Reservations that were refused because there was no memory for another hold. If this grows, settle earlier or raise --max-keys.")
	serverLost  = desc("api_server_lost", "1 while the enforcer cannot watch the API server, so that changes of policies and peers wait. The log, /readyz and GET /v1/state have the reason. 0 also without Kubernetes.")
	storageFail = desc("storage_failed", "1 while the enforcer cannot write to its --storage or its database, and for an hour after it has set stored counts aside. 0 also without both.")
	savesFail   = desc("checkpoints_failed", "1 while the enforcer cannot read or write the Secrets with the usage of its pool. Absent unless it saves checkpoints.")
	savesFull   = desc("checkpoints_full", "1 while those Secrets have no room for all usage records. The pool then needs volumes. Absent unless the enforcer saves checkpoints.")
	savedBytes  = desc("checkpoints_bytes", "Size of those Secrets, which have room for 16 MB. Absent unless the enforcer saves checkpoints.")
	stored      = desc("stored_counters", "Counters that the enforcer has stored. 0 without --storage and without a database.")
	syncAge     = desc("database_sync_age_seconds", "Time since the enforcer last synced with PostgreSQL, or since its start if it never has. It is usually below 2. Absent without a database.")
	rows        = desc("database_rows_total", "Rows of usage records that the enforcer has written to PostgreSQL or read from it, by direction. Absent without a database.", "direction")
	unwritten   = desc("database_unwritten_records_total", "Usage records that have lost rows which PostgreSQL may lack, because memory was full or an outage too long. The view sluice.usage misses such rows. Absent without a database.")
	versions    = desc("database_other_versions", "Global limits that have other rates in another pool of the database, counted once for each such pool. Absent without a database.")
	apart       = desc("database_counting_apart", "1 while the pool syncs with PostgreSQL, but counts its Global limits apart from the other pools. Absent without a database.")
	journalFail = desc("journal_failed", "1 while the enforcer cannot write its --journal. If it restarts while the API server is down, it has old policies or none. 0 also without --journal.")
	incomplete  = desc("started_without_counts", "1 if the enforcer answered its first calls without the counts of some peers, because it had stopped waiting for them. Clients may then have exceeded their limits for a moment. 0 otherwise.")
	minority    = desc("minority", "1 while the enforcer reaches at most half of its pool, or waits for the other volumes after a restart. It then owns no counters, and onUnreachable decides for Exact and inFlight limits.")
	wrongClocks = desc("wrong_clocks", "Enforcers whose clocks differ from the time of the pool by more than 30 seconds, as far as this one knows. They may include itself, and those that cannot join. Its log names them.")
	paused      = desc("limits_paused", "1 while all limits of the enforcer are paused, so that they only count.")
	failures    = desc("expression_errors_total", "Expressions that failed for a request. The limit still applied.")
	peers       = desc("peers", "Peers that sent a message in the last 2 seconds.")
	peersOnTCP  = desc("peers_over_tcp", "Peers that get all messages by TCP, because UDP does not pass. They share their counts as usual, at a higher CPU cost.")
	document    = desc("document_info", "Digest of the policy document in force.", "digest")
	build       = desc("build_info", "Version of this enforcer, and the commit that it was built from.", "version", "revision")
)

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		limitTokens, policyCalls, overTokens, uncounted, refunds, estimates, limitFull, noRoom, activeKeys, banned, keys, maxKeys, evicted, expired, storeBytes,
		frames, frameBytes, packets, gossipKeys, tlsExpires, tlsReload, dropped, passedOn, openHolds, holdsLate, holdsFull,
		exactKeys, exactLeases, exactSilent, exactTaken, exactWaits, smallTaken, serverLost, journalFail, storageFail, stored, incomplete, minority, wrongClocks, paused, failures, peers, peersOnTCP, document, build,
		savesFail, savesFull, savedBytes, syncAge, rows, unwritten, apart, versions, queueLength, queueWaits, queueDrops, couldNotWait,
		tableMissing, tableRows, tableBytes, tableSyncAge, tableWriteAge, withoutTable, slotsInUse, slotCapacity,
	} {
		ch <- d
	}
}

// Latency measures how long the front ends take to answer.
type Latency struct{ seconds *prometheus.HistogramVec }

// NewLatency registers the histogram sluice_request_duration_seconds.
func NewLatency(r prometheus.Registerer) (*Latency, error) {
	l := &Latency{prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "sluice_request_duration_seconds",
		Help:    "Time from a call's arrival at a front end to its answer, by front end and outcome.",
		Buckets: []float64{5e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 1e-3, 5e-3, 2.5e-2, 5e-2, .1, .25},
	}, []string{"frontend", "outcome"})}
	return l, r.Register(l.seconds)
}

// Observer returns the Observe function of a front end. It creates the metric of each outcome
// beforehand, so that an observation needs no lookup by labels.
func (l *Latency) Observer(frontend string) func(outcome string, took time.Duration) {
	of := func(outcome string) prometheus.Observer { return l.seconds.WithLabelValues(frontend, outcome) }
	admitted := of("admitted")
	denied := of("denied")
	notLimited := of("not_limited")
	invalid := of("invalid")
	return func(outcome string, took time.Duration) {
		switch outcome {
		case "admitted":
			admitted.Observe(took.Seconds())
		case "denied":
			denied.Observe(took.Seconds())
		case "not_limited":
			notLimited.Observe(took.Seconds())
		case "invalid":
			invalid.Observe(took.Seconds())
		}
	}
}

// Refusal is the reason why a front end did not decide a call. Metrics use it as a label.
type Refusal string

// The reasons of refusals.
const (
	Starting    Refusal = "starting"    // the enforcer does not have its policies and its peers' counts yet
	Overload    Refusal = "overload"    // more calls wait than the enforcer can answer in time
	CallerGone  Refusal = "caller_gone" // the caller left before the decision
	Unavailable Refusal = "unavailable" // a limit could not be checked, see request.Verdict
)

// Refused counts calls that front ends did not decide.
type Refused struct{ calls *prometheus.CounterVec }

// NewRefused registers the counter sluice_requests_refused_total.
func NewRefused(r prometheus.Registerer) (*Refused, error) {
	c := &Refused{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "sluice_requests_refused_total",
		Help: "Calls that were not decided and not charged, by front end and reason: starting, overload, caller_gone (the caller left first) or unavailable (a limit could not be checked, because its owner did not answer or a table was full).",
	}, []string{"frontend", "reason"})}
	return c, r.Register(c.calls)
}

// Counter returns the counter for a front end and a reason.
func (c *Refused) Counter(frontend string, reason Refusal) prometheus.Counter {
	return c.calls.WithLabelValues(frontend, string(reason))
}

// Undecided counts the streams of ext_proc that end without a decision.
type Undecided struct{ streams *prometheus.CounterVec }

// NewUndecided registers the counter sluice_extproc_undecided_total, with a series for each reason.
func NewUndecided(r prometheus.Registerer, reasons ...string) (*Undecided, error) {
	c := &Undecided{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "sluice_extproc_undecided_total",
		Help: "Streams of ext_proc that ended before Envoy had the decision, by reason: unanswered (Envoy was waiting for an answer, and has timed out or lost its client), incomplete (the body never ended) or unreadable (a message could not be decoded).",
	}, []string{"reason"})}
	for _, reason := range reasons {
		c.streams.WithLabelValues(reason)
	}
	return c, r.Register(c.streams)
}

// Count counts one stream.
func (c *Undecided) Count(reason string) { c.streams.WithLabelValues(reason).Inc() }
