// Package guest connects guests with their pool. A guest is an enforcer outside the pool's pods, such
// as one inside Envoy. It has no access to the API server.
//
// Once a second, each guest sends a Question to one other enforcer, its host. The Question has the
// state of the guest, which the host reports to the manager. The host answers with the policies if the
// guest does not have them yet. An enforcer that is a guest itself refers the guest to another one.
//
// The Question also has the guest's usage since the previous one, which the host adds to its own figures.
// Usage is sent at most once: a guest repeats it only if it is sure that no host has counted it. So
// it never counts twice, and a host that crashes loses it along with its own figures. On the host's
// request, the Question also has the sums of denials, which follow the same rule, and a sample of the guest's busiest clients.
// Every few seconds, it lists the clients that the guest has recently denied.
//
// A host with a database also asks for the names of the guest's clients, see package names. They go in batches. A guest
// repeats a batch until a host confirms it, and sends all its names again to a new host.
//
// The messages use the port for gossip. So they are encrypted with the pool's keys.
package guest
