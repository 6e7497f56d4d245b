package controllers

import "k8s.io/apimachinery/pkg/types"

// A status reads an observation only through the types of this file, and is written again when their values differ. So a new
// field cannot leave a status stale.

// poolInputs is what the status of a pool reads.
type poolInputs struct {
	enforcers []enforcer // the ready ones, in the order of discovery
	guests    []enforcer // those outside the pool's pods, ordered by name
	oldest    reader     // of the enforcers and guests
	origin    countsOrigin
}

// trafficInputs is what the status of a policy reads about its calls.
type trafficInputs struct {
	usage   policyUsage // nil before the first measurement
	traffic traffic     // of its namespace
	table   tableState  // of spec.table
	callProblems
}

// enforcerInputs is what the status of a policy reads about one enforcer.
type enforcerInputs struct {
	name     string
	version  string        // of its program
	problem  string        // why its state is unknown; "" if it is known
	rejected string        // why it rejected a newer document; "" if it did not
	runs     policyVersion // of the policy; zero for none
}

// trafficOf returns the inputs of a policy, which may have a table.
func (o *observation) trafficOf(name types.NamespacedName, uid types.UID, table types.NamespacedName) trafficInputs {
	return trafficInputs{o.usage[uid], o.traffic[name.Namespace], o.tables[table], o.calls[name]}
}

// enforcersOf appends the inputs of a policy to all, one for each enforcer.
func (o *observation) enforcersOf(name types.NamespacedName, all []enforcerInputs) []enforcerInputs {
	for i := range o.enforcers {
		e := &o.enforcers[i]
		all = append(all, enforcerInputs{e.name, e.version, e.problem, e.rejected, e.versions[name]})
	}
	return all
}
