package state

import (
	"github.com/sluice-dev/sluice/enforcer/internal/cluster/guest"
	"github.com/sluice-dev/sluice/enforcer/internal/inspection/admin"
	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/sharing/queueing"
)

// queueOf describes the queue of a limit. It returns nil for a limit at which no request can wait.
func queueOf(r *engine.Report, id uint64, l *policy.Limit) *report.Queue {
	if l.Wait == nil || l.Mode == policy.Shadow {
		return nil
	}
	s := r.Queues[id]
	return &report.Queue{
		Waiting: int64(s.Waiting), Served: int64(s.Ended[queueing.Served]), TimedOut: int64(s.Ended[queueing.TimedOut]),
		Full: int64(s.Ended[queueing.Full]), Left: int64(s.Ended[queueing.Left]), CouldNotWait: int64(s.CouldNotWait),
	}
}

// queuesOf returns the metrics of each queue in force, also of one that no request has used. An autoscaler needs the 0.
func queuesOf(r *engine.Report) (all []admin.Queue) {
	for i := 0; r.Snapshot != nil && i < len(r.Snapshot.Document.Policies); i++ {
		p := &r.Snapshot.Document.Policies[i]
		for j := range p.Limits {
			l := &p.Limits[j]
			if l.Wait == nil {
				continue // saves the hash
			}
			id := policy.LimitID(p, l)
			if q := queueOf(r, id, l); q != nil {
				s := r.Queues[id]
				all = append(all, admin.Queue{
					Namespace: p.Namespace, Policy: p.Name, Limit: l.Name, Queue: *q, Within: cumulative(&s), WaitSeconds: s.WaitTime.Duration().Seconds(),
				})
			}
		}
	}
	return all
}

// cumulative returns the waits as the buckets of a histogram.
func cumulative(s *queueing.Stats) map[float64]uint64 {
	buckets := make(map[float64]uint64, len(s.Waits))
	sum := uint64(0)
	for i, n := range s.Waits {
		sum += n
		buckets[queueing.Bounds[i].Duration().Seconds()] = sum
	}
	return buckets
}

// addGuestQueues adds the requests that wait at guests, and those that have waited there.
func addGuestQueues(r *engine.Report, usage map[uint64]guest.LimitUsage, now map[uint64]int64) {
	if r.Queues == nil {
		r.Queues = map[uint64]queueing.Stats{}
	}
	for id, hosted := range usage {
		if hosted.Queue != nil || now[id] > 0 {
			s := r.Queues[id]
			s.Waiting += int(now[id])
			hosted.Queue.AddTo(&s)
			r.Queues[id] = s
		}
	}
}
