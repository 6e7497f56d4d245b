package observe

import (
	"k8s.io/apimachinery/pkg/types"
)

// PoolInputs is what the status of a pool reads.
type PoolInputs struct {
	Enforcers []Enforcer // the ready ones, in the order of discovery
	Guests    []Enforcer // those outside the pool's pods, ordered by name
	oldest    reader     // of the enforcers and guests
	Origin    CountsOrigin
}

// TrafficInputs is what the status of a policy reads about its calls.
type TrafficInputs struct {
	Usage   PolicyUsage // nil before the first measurement
	Traffic Traffic     // of its namespace
	Table   TableState  // of spec.table
	callProblems
}

// EnforcerInputs is what the status of a policy reads about one enforcer.
type EnforcerInputs struct {
	Name     string
	Version  string        // of its program
	Problem  string        // why its state is unknown; "" if it is known
	Rejected string        // why it rejected a newer document; "" if it did not
	Runs     PolicyVersion // of the policy; zero for none
}

// TrafficOf returns the inputs of a policy, which may have a table.
func (o *Observation) TrafficOf(name types.NamespacedName, uid types.UID, table types.NamespacedName) TrafficInputs {
	return TrafficInputs{o.Usage[uid], o.traffic[name.Namespace], o.tables[table], o.calls[name]}
}

// EnforcersOf appends the inputs of a policy to all, one for each enforcer.
func (o *Observation) EnforcersOf(name types.NamespacedName, all []EnforcerInputs) []EnforcerInputs {
	for i := range o.Enforcers {
		e := &o.Enforcers[i]
		all = append(all, EnforcerInputs{e.Name, e.Version, e.Problem, e.Rejected, e.Versions[name]})
	}
	return all
}
