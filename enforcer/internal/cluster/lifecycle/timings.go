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

	// CallTime is the longest wait for calls in progress when an enforcer stops. Only streams of ext_proc with a slot get
	// longer: the drain time of the pool.
	CallTime = 5 * time.Second

	// CloseTime is how long the last messages of ended streams may take before their connections are closed.
	CloseTime = time.Second

	// StreamTime is the part of CallTime in which responses without a slot may end. Then their streams of ext_proc are
	// closed in good order, and the responses continue without the enforcer.
	StreamTime = CallTime - CloseTime

	// AloneTime is how long a drain goes on while no other enforcer takes calls. A StatefulSet or systemd starts the next one
	// only after this one has ended. Larger: such a pool is down for longer. Smaller: if a Deployment replaces all its pods
	// at once, streams lose their slots before the new pods are there.
	AloneTime = 5 * time.Second

	// LeaveTime is the longest wait until a stopping enforcer has reported all its usage to the other
	// enforcers. It takes that long only with very many clients, or with a peer that does not answer.
	LeaveTime = 10 * time.Second

	// PollInterval is how often an enforcer checks whether it is ready or may leave the pool, and how
	// often it steps its recovery from storage.
	PollInterval = 20 * time.Millisecond
)
