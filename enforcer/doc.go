// Package enforcer runs one enforcer: an engine that decides requests, the sources of its
// policies and peers, the transport to other enforcers, and the front ends that proxies call.
//
// This package has only the options, the wiring, the lifecycle and thin public wrappers. The folders
// below are listed by topic, each with the question that it answers. Packages up to engine are pure:
// they take time and randomness as arguments.
//
// Deciding a request:
//
//   - limit: what are an Instant, a Span, an Amount and a Key?
//   - request: what does a front end ask, and what is the answer?
//   - expression: what is the value of this CEL expression for this request?
//   - policy: what does this document of policies mean?
//   - match: which counters does this request charge?
//   - decide: may a counter in this state admit this cost now?
//   - account: what is the state of each counter on this node?
//   - engine: what does one node answer?
//   - internal/call: how long does a call wait for other nodes, and what happens then?
//
// Counting together:
//
//   - ring: which node owns a key, and which is the backup?
//   - internal/sharing/pool: what do all protocols share?
//   - internal/sharing/estimate: how much of a counter have all nodes used together?
//   - gossip: when do nodes report their usage, and who takes over when a node joins or leaves?
//   - lease: how many tokens does the owner of an exactly shared counter lease to each node?
//   - hold: what have requests reserved, and how many are in flight?
//   - internal/sharing/fair: what is each client's share of a capacity?
//   - internal/tally: how many hits does a descriptor of envoyproxy/ratelimit have?
//   - discovery: which enforcers does the cluster list?
//   - gossipkey: which keys encrypt the messages between enforcers?
//   - internal/membership: which enforcers are reachable?
//   - internal/lifecycle: when does an enforcer join its pool, and when does it leave?
//   - internal/transport, internal/seal: how does a message reach another enforcer safely?
//   - internal/usage: what have clients used at this enforcer?
//   - internal/counts: how does that usage survive a restart?
//
// Policies on their way from the API server:
//
//   - assemble: which RateLimitPolicies belong in a pool's document?
//   - configmap: how is a document stored in ConfigMaps?
//   - files: what do the RateLimitPolicies in these files mean?
//   - internal/source: what is the current document?
//   - internal/guest: how does an enforcer outside the pool's pods get policies and report usage?
//   - internal/loader: which document is in force?
//   - internal/apiserver: can the enforcer watch the API server?
//   - internal/journal: what were the last document and the last peers?
//
// Front ends:
//
//   - rls: how does an enforcer answer Envoy's rate limit protocol?
//   - httpcheck: how does it answer forward auth and checks over HTTP?
//   - internal/limitsgrpc: how does it answer the Go client?
//   - module: how does it run inside Envoy?
//   - internal/dropin, internal/xds: how does it take the place of envoyproxy/ratelimit?
//   - internal/admission, internal/gate: which calls does it refuse without deciding them?
//   - internal/canonical: which path, host and client does an HTTP request have?
//   - quotafields: which headers tell a client its quota?
//   - requestjson: how is a request described in JSON?
//   - jsonhttp: how does an HTTP port answer with JSON and errors?
//
// For operators, the manager and kubectl sluice:
//
//   - admin: what do metrics, probes and the other paths of the admin port return?
//   - internal/observe, internal/recent: which requests arrived, and which proxies need a correction?
//   - report, internal/state: what does an enforcer report about itself?
//   - inspect, internal/inspector: which limits apply to a request, and how much has a client left?
//   - internal/console: what is the whole pool doing now?
package enforcer
