// Package lifecycle has the rules by which an enforcer joins and leaves its pool. Real enforcers and
// simulated ones share them.
package lifecycle

import "time"

const (
	// PeersTimeout is how long an enforcer waits for the list of its peers. Then it starts with the
	// peers of its last run, or alone.
	PeersTimeout = 3 * time.Second

	// JoinTime is how long an enforcer with policies waits for its peers' counts before it answers
	// calls without them.
	JoinTime = 3 * time.Second

	// NoticeTime is how long a stopping enforcer answers calls after it has reported that it is not
	// ready. In this time callers can choose another enforcer.
	NoticeTime = time.Second

	// DrainTime is the longest wait for calls in progress when an enforcer stops.
	DrainTime = 5 * time.Second

	// StreamTime is the part of DrainTime in which responses may end. Then their streams of ext_proc are closed in
	// good order, and the responses continue without the enforcer.
	StreamTime = DrainTime - time.Second

	// LeaveTime is the longest wait until a stopping enforcer has reported all its usage to the other
	// enforcers. It takes that long only with very many clients, or with a peer that does not answer.
	LeaveTime = 10 * time.Second

	// PollInterval is how often an enforcer checks whether it is ready or may leave the pool, and how
	// often it steps its recovery from storage.
	PollInterval = 20 * time.Millisecond
)
