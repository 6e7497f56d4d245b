package admin

// Slots is an enforcer's part of the slots of one limit. The parts of a pool add up to the whole.
type Slots struct {
	Namespace, Policy, Limit string
	InUse, Capacity          int64

	// Shared means that all clients share the slots. Other limits have no Capacity.
	Shared bool
}

var (
	slotsInUse   = desc("limit_slots_in_use", "Slots in use at a limit with inFlight, for all its clients. One enforcer counts each slot, so add up the pool.", "namespace", "policy", "limit")
	slotCapacity = desc("limit_slots_capacity", "Slots of a limit with inFlight that has algorithm FairShare or no key. It follows perEndpointOf, and ignores overrides. One enforcer reports it and the others report 0, so add up the pool.", "namespace", "policy", "limit")
)

func (n *Counts) collectSlots(out samples) {
	for _, s := range n.Slots {
		out.gauge(slotsInUse, float64(s.InUse), s.Namespace, s.Policy, s.Limit)
		if s.Shared {
			out.gauge(slotCapacity, float64(s.Capacity), s.Namespace, s.Policy, s.Limit)
		}
	}
}
