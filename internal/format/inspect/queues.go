package inspect

import (
	"cmp"
	"slices"
)

// Queue describes a limit with wait, and with inFlight or FairShare. An enforcer lists the busiest clients whose counters it owns.
// It knows them only by their CounterID, so their keys come from the samples of all enforcers: see JoinQueues.
type Queue struct {
	Name
	Clients []Share `json:"clients"`
}

// JoinQueues adds up the queues and the sampled clients of several enforcers. It returns one Queue for each limit, ordered
// by name. Clients with the most waiting requests come first. A client that is in no sample has no Key.
func JoinQueues(queues []Queue, sampled []Share) []Queue {
	type id struct {
		Name
		counter string
	}
	var out []Queue
	queueAt := map[Name]int{}
	clientAt := map[id]int{}
	add := func(clients []Share) {
		for i := range clients {
			c := &clients[i]
			at, queued := queueAt[c.Name]
			if !queued || c.CounterID == "" {
				continue
			}
			q := &out[at]
			if j, known := clientAt[id{c.Name, c.CounterID}]; known {
				q.Clients[j].add(c)
			} else {
				clientAt[id{c.Name, c.CounterID}] = len(q.Clients)
				q.Clients = append(q.Clients, *c)
			}
		}
	}
	for _, q := range queues {
		if _, known := queueAt[q.Name]; !known {
			queueAt[q.Name] = len(out)
			out = append(out, Queue{Name: q.Name, Clients: []Share{}})
		}
		add(q.Clients)
	}
	add(sampled)
	for _, q := range out {
		slices.SortFunc(q.Clients, func(a, b Share) int {
			return cmp.Or(cmp.Compare(b.Waiting, a.Waiting), cmp.Compare(b.Slots, a.Slots), cmp.Compare(b.Asked, a.Asked), cmp.Compare(a.CounterID, b.CounterID))
		})
	}
	slices.SortFunc(out, func(a, b Queue) int { return cmp.Compare(a.String(), b.String()) })
	return out
}

// add adds what another enforcer knows of the same client.
func (s *Share) add(o *Share) {
	s.Asked += o.Asked
	s.Denied += o.Denied
	s.Slots += o.Slots
	s.Waiting += o.Waiting
	s.WaitSeconds = max(s.WaitSeconds, o.WaitSeconds)
	if s.Key == nil {
		s.Key = o.Key
	}
	if s.PlainKey == nil {
		s.PlainKey = o.PlainKey
	}
}
