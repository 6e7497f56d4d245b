// Package node wires the parts of one enforcer together, starts them and stops them. It makes no decision about a request.
//
//	options.go    every setting, which cmd/enforcer has a flag for
//	enforcer.go   New: opens the ports (listen), and builds the engine
//	policies.go   the front ends of an enforcer with policies (newServers); ratelimit.go has those of the drop-in
//	servers.go    the HTTP and gRPC servers that carry them
//	storage.go    chooses the storage (openStorage), and connects it with the engine
//	run.go        Run: starts the servers and the background work
//	start.go      gathers the facts by which package lifecycle decides when calls are answered
//	drain.go      the stop
//
// A new front end is a package in enforcer/internal/frontend. It declares the methods that it needs as an interface Decider, and
// gets a call.Frontend for it. Package capability lists what each front end can tell the limits.
//
// A new kind of storage implements the interfaces disk and file of package counts. It needs nothing like dbsync, which adds the
// usage view and the limits that pools share.
//
// The manager's side of both, such as the numbers of ports and the volumes, is in controllers/workload.
// docs/extending.md has the steps.
package node
