// Package report defines the state that an enforcer reports at GET /v1/state. The manager reads
// it to find out which enforcers run which policies. Operators read it to see what an enforcer
// does.
package report

import (
	"fmt"
	"strconv"
	"time"
)

// CutOffWarning is among the Warnings of an enforcer for an hour after a stopping peer has vanished in the middle of its
// hand-over. The manager looks for this text, so it must not change.
const CutOffWarning = "another enforcer stopped before it had handed over all its counts"

// State is the state of one enforcer. Counters are totals since Started. For a rate, keep two
// States and subtract: see Base and Usage.Since.
type State struct {
	Node    string    `json:"node"`
	Version string    `json:"version"`
	Started time.Time `json:"started"` // identifies this run of the enforcer
	Now     time.Time `json:"now"`     // time of the answer, by the enforcer's clock

	// MaxVersion is the highest version of the policy document that the enforcer reads.
	MaxVersion int `json:"maxVersion,omitempty"`

	// Protection is Baseline or Restricted. It is empty for Open.
	Protection string `json:"protection,omitempty"`

	// Ready reports whether the enforcer has a document, its peers' counts, and the tables that it can get.
	Ready bool `json:"ready"`

	// GossipKeys are the fingerprints of the keys that decrypt messages between enforcers. The
	// first key also encrypts. It is empty if messages are not encrypted.
	GossipKeys []string `json:"gossipKeys,omitempty"`

	// Document is the document in force. It is nil before the first one.
	Document *Document `json:"document,omitempty"`

	// Refused is the reason why the newest document was rejected, or "".
	Refused string `json:"refused,omitempty"`

	// APIServer is the reason why the enforcer cannot watch the API server, or "". Changes of
	// policies and peers then wait.
	APIServer string `json:"apiServer,omitempty"`

	// Minority means that the enforcer reaches at most half of its pool. It then owns no counters, and
	// onUnreachable decides for Exact and inFlight limits.
	Minority bool `json:"minority,omitempty"`

	// HandingOver means that records are still on their way to or from this enforcer, because the pool has changed. Some may
	// have only one copy.
	HandingOver bool `json:"handingOver,omitempty"`

	// WrongClocks has the enforcers whose clocks are far from the time of the pool, and by how many seconds each is ahead. They
	// may include this one, and those that cannot join.
	WrongClocks map[string]int64 `json:"wrongClocks,omitempty"`

	// Warnings name proxies whose requests may not be limited as intended, and what to correct. They may include CutOffWarning.
	Warnings []string `json:"warnings,omitempty"`

	// SidecarDenies means that the enforcer's Istio sidecar has denied a call in the last minute.
	SidecarDenies bool `json:"sidecarDenies,omitempty"`

	// Traffic has the targets for which requests have arrived. Unsupplied has the limits that lack a value in their calls.
	Traffic    []Traffic    `json:"traffic,omitempty"`
	Unsupplied []Unsupplied `json:"unsupplied,omitempty"`

	// SlotsTaken has the LimitName of each limit whose slots were taken in the last ten minutes, as far as this enforcer and its
	// guests have seen.
	SlotsTaken []string `json:"slotsTaken,omitempty"`

	// Policies are the policies of the document. It is nil if the caller knows the document, see
	// Known.
	Policies []Policy `json:"policies"`
	Peers    []Peer   `json:"peers"`

	// Guests are the enforcers outside the pool's pods that get their policies from this one.
	Guests []Guest `json:"guests,omitempty"`

	// CountsID identifies the hash seed of the counts, without revealing it. CountsSince is when counting began from zero, as far as
	// this enforcer knows.
	CountsID    string    `json:"countsID,omitempty"`
	CountsSince time.Time `json:"countsSince,omitzero"`

	// RestoredAt is when the running enforcer last got counts from a backup, or from restored Secrets.
	RestoredAt time.Time `json:"restoredAt,omitzero"`

	// DoubleCrash is when two peers last stopped answering together, in a pool without storage. Unless they were only cut off,
	// some counts have lost both copies.
	DoubleCrash time.Time `json:"doubleCrash,omitzero"`

	// Storage describes the stored counts. It is nil if the enforcer does not store its counts.
	Storage *Storage `json:"storage,omitempty"`

	// Checkpoints is nil unless the enforcer saves its usage in Secrets, or looks for it there because its storage is new.
	Checkpoints *Checkpoints `json:"checkpoints,omitempty"`

	// Tables are those that the policies in force read.
	Tables []Table `json:"tables,omitempty"`
}

// Storage describes the counts that an enforcer has stored on disk.
type Storage struct {
	Counters int   `json:"counters"` // including copies of records that other enforcers own
	Bytes    int64 `json:"bytes"`    // size of the files

	// Problem is the reason why the newest counts are not stored, or why counts were lost in the last hour, or "".
	Problem string `json:"problem,omitempty"`

	// Lost means that Problem is about earlier counts, and the newest ones are stored.
	Lost bool `json:"lost,omitempty"`

	// EarlierCounts is empty unless the storage has counts of an earlier pool that may yet replace the current ones.
	EarlierCounts EarlierCounts `json:"earlierCounts,omitempty"`

	// Database is nil unless the enforcer stores its counts in PostgreSQL.
	Database *Database `json:"database,omitempty"`
}

// EarlierCounts says what a pool does with stored counts under an older hash seed.
type EarlierCounts string

// The values of EarlierCounts.
const (
	Restoring EarlierCounts = "Restoring" // it is about to return to them
	Undecided EarlierCounts = "Undecided" // it keeps its own until the user chooses
)

// Database describes how an enforcer syncs with PostgreSQL.
type Database struct {
	// SyncAge is the time in seconds since the enforcer last had written its changes and read those of other pools.
	// Before the first sync, it is the time since the start.
	SyncAge float64 `json:"syncAge"`

	// Problem is the reason why the last sync failed, or "". It never contains the password.
	Problem string `json:"problem,omitempty"`

	// NeverSynced means that all attempts have failed since the start.
	NeverSynced bool `json:"neverSynced,omitempty"`

	// Migration is the reason why the last migration of the schema failed, with the remedy, or "". The enforcer works with the
	// older schema meanwhile.
	Migration string `json:"migration,omitempty"`

	// LacksCounts means that the pool has started without its stored counts, and has not read them yet.
	LacksCounts bool `json:"lacksCounts,omitempty"`

	// Apart is the reason why the pool counts its Global limits apart from other pools although it syncs, or "".
	Apart string `json:"apart,omitempty"`

	// Pools are the names of the pools with which this one shares its Global limits, itself included.
	Pools []string `json:"pools,omitempty"`

	// OtherVersions lists the Global limits that have other rates in one of those pools, as "NAMESPACE/POLICY/LIMIT in POOL".
	OtherVersions []string `json:"otherVersions,omitempty"`

	// Rows of usage records since the start.
	RowsWritten uint64 `json:"rowsWritten"`
	RowsRead    uint64 `json:"rowsRead"`

	// Unwritten counts the records that have lost rows which the database may lack, because memory was full or an outage
	// too long. The usage view misses such rows.
	Unwritten uint64 `json:"unwritten,omitempty"`
}

// MaxSyncAge is the SyncAge above which conditions, alerts and the plugin report an outage.
const MaxSyncAge = 10 * time.Second

// Stale reports whether the last sync is older than MaxSyncAge.
func (d *Database) Stale() bool { return d.SyncAge > MaxSyncAge.Seconds() }

// Known is a parameter of GET /v1/state: the digest of a document that the caller knows. It may
// be repeated. If that document is in force, the answer omits the policies, which keeps it
// short.
const Known = "known"

// Document identifies a policy document.
type Document struct {
	Digest string    `json:"digest"`
	Since  time.Time `json:"since"` // when this enforcer loaded it
}

// Policy is one policy of the document in force.
type Policy struct {
	Namespace  string `json:"namespace"`
	Name       string `json:"name"`
	UID        string `json:"uid,omitempty"` // empty for a policy from a file
	Generation int64  `json:"generation"`

	// Digest identifies the content of the policy, as this enforcer understands it. Fields that
	// it does not know are not included.
	Digest Digest `json:"digest,omitzero"`

	// Targets are in the policy's namespace: gateway/NAME, httproute/NAME, grpcroute/NAME, or a route and /RULE.
	Targets []string `json:"targets,omitempty"`

	Domain string  `json:"domain"`
	Limits []Usage `json:"limits"`
}

// Digest is one of policy.Digests.Policies. JSON has it as 16 hexadecimal digits. 0 means no
// digest.
type Digest uint64

// MarshalText implements encoding.TextMarshaler.
func (d Digest) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%016x", uint64(d)), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Digest) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 16, 64)
	*d = Digest(n)
	return err
}

// Usage is how much clients used one limit on this enforcer, and on the guests that report to it.
type Usage struct {
	Name string `json:"name"`

	// ActiveKeys is the number of clients with a counter on this enforcer. With sharing Gossip,
	// it includes clients that only peers have reported.
	ActiveKeys int64 `json:"activeKeys"`

	// Apart reports whether no other enforcer counts the same clients. The pool's number of
	// clients is then the sum over its enforcers.
	Apart bool `json:"apart,omitempty"`

	Admitted int64 `json:"admitted"` // tokens admitted on this enforcer
	Limited  int64 `json:"limited"`  // tokens denied on this enforcer; in mode Shadow: that would have been denied

	// Shadow means that the limit denies nothing: it is in that mode, or paused.
	Shadow bool `json:"shadow,omitempty"`

	// Calls counts requests. Only one limit of a policy counts each request, so sum Calls over the
	// limits of a policy. Limits in mode Shadow count apart from the others.
	Calls *Calls `json:"calls,omitempty"`

	// OverAdmitted is how many thousandths of a token the pool admitted above the limit, for the
	// counters that this enforcer owns.
	OverAdmitted int64 `json:"overAdmitted"`

	// Uncounted is how many tokens the limit denied after their work was done, so that it did not
	// count them. It needs charge: Always.
	Uncounted int64 `json:"uncounted,omitempty"`

	// HasTraffic means that requests have arrived for the limit's domain, and Matched that it has applied to one. Read the
	// latter with HasMatched.
	HasTraffic bool `json:"hasTraffic,omitempty"`
	Matched    bool `json:"matched,omitempty"`

	// Full means that the limit has lacked room on this enforcer in the last ten minutes.
	Full bool `json:"full,omitempty"`

	// Resets means that the limit is Full, lasts longer than a minute, and has lost the usage of some clients.
	Resets bool `json:"resets,omitempty"`

	// PlainKeys means that the limit has keyVisibility: Plain, so GET /v1/shares names its busiest clients.
	PlainKeys bool `json:"plainKeys,omitempty"`

	// Capacity is the rate of a limit whose clients share one counter, in thousandths of a token
	// per second. It is 0 if each client has its own counter.
	Capacity int64 `json:"capacity,omitempty"`

	// Shares describes a limit with algorithm FairShare. Only the owner of its capacity has it.
	Shares *Shares `json:"shares,omitempty"`

	// Queue describes the requests that wait. It is nil unless the limit has wait and mode Enforce.
	Queue *Queue `json:"queue,omitempty"`
}

// Calls counts requests, whatever they cost.
type Calls struct {
	Admitted int64 `json:"admitted"`
	Limited  int64 `json:"limited"` // denied; in mode Shadow: that would have been denied
}

// Since returns the calls between before and c, as Usage.Since does.
func (c Calls) Since(before Calls) Calls {
	return Calls{increase(before.Admitted, c.Admitted), increase(before.Limited, c.Limited)}
}

// HasMatched reports whether the limit has applied to a request, as far as this enforcer knows.
func (u Usage) HasMatched() bool {
	return u.Matched || u.Admitted > 0 || u.Limited > 0 || u.ActiveKeys > 0
}

// AddKeys returns the number of active clients in the pool. Others is the number for the
// enforcers added before. With sharing Gossip, each enforcer knows nearly all clients, so
// AddKeys returns the maximum. With Apart it returns the sum.
func (u Usage) AddKeys(others int64) int64 {
	if u.Apart {
		return others + u.ActiveKeys
	}
	return max(others, u.ActiveKeys)
}

// Since returns the usage between before and u. A counter that decreased started again at zero,
// for example because its limit was deleted and created again.
func (u Usage) Since(before Usage) Usage {
	u.Admitted = increase(before.Admitted, u.Admitted)
	u.Limited = increase(before.Limited, u.Limited)
	u.OverAdmitted = increase(before.OverAdmitted, u.OverAdmitted)
	u.Uncounted = increase(before.Uncounted, u.Uncounted)
	u.Queue = u.Queue.since(before.Queue)
	if u.Calls != nil {
		calls := *u.Calls
		if before.Calls != nil {
			calls = calls.Since(*before.Calls)
		}
		u.Calls = &calls
	}
	return u
}

func increase(before, after int64) int64 {
	if after < before {
		return after
	}
	return after - before
}

// Base returns the state to subtract from s for a rate. It is before if both come from the same
// run of the enforcer. Otherwise it is the start of the enforcer, when all counters were zero.
func (s *State) Base(before *State) *State {
	if before == nil || !before.Started.Equal(s.Started) {
		return &State{Now: s.Started}
	}
	return before
}

// Guest is an enforcer outside the pool's pods, such as one inside Envoy. It describes itself.
type Guest struct {
	Node       string   `json:"node"`
	Version    string   `json:"version,omitempty"`
	Document   string   `json:"document,omitempty"`   // digest of the policies in force; empty: none yet
	Refused    string   `json:"refused,omitempty"`    // why the newest policies are not in force
	GossipKeys []string `json:"gossipKeys,omitempty"` // as in State

	// Namespace is that of the guest's pod. It is empty if the guest does not know it.
	Namespace string `json:"namespace,omitempty"`

	// MaxVersion is as in State.
	MaxVersion int `json:"maxVersion,omitempty"`

	// These lists are only for its host, which adds them to its own State. Traffic and SlotsTaken may be samples.
	Traffic    []Traffic    `json:"traffic,omitempty"`
	Unsupplied []Unsupplied `json:"unsupplied,omitempty"`
	SlotsTaken []string     `json:"slotsTaken,omitempty"`

	// Unmatched has the IDs of some limits that have traffic, and have applied to no request. It too is only for the host.
	Unmatched []uint64 `json:"unmatched,omitempty"`

	// LastHeard is the time of its last message to the enforcer that reports it.
	LastHeard time.Time `json:"lastHeard,omitzero"`
}

// Peer is another enforcer of the pool, as this one sees it.
type Peer struct {
	Address string `json:"address"`
	Zone    string `json:"zone,omitempty"` // zone that the peer reports; in a pool with one zone, its Kubernetes node

	// OverTCP means that all messages to the peer go by TCP, because UDP does not pass.
	OverTCP bool `json:"overTCP,omitempty"`

	// Node is the peer's name, and LastHeard the time of its last message. They are empty until
	// its first message.
	Node      string     `json:"node,omitempty"`
	LastHeard *time.Time `json:"lastHeard,omitempty"`
}
