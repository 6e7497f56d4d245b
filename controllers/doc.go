// Package controllers is the manager. It runs the enforcers of pools, turns policies into the
// document that enforcers load, and writes the status of both resources.
//
//   - The reconciler of EnforcerPool applies the objects that run the enforcers
//     (controllers/workload), checks the policies of the pool (internal/policy/assemble), and
//     publishes the valid ones in ConfigMaps.
//   - The collector polls the enforcers for what they run and count.
//   - The reconciler of Gateways writes the hooks that make their proxies ask a pool
//     (controllers/internal/attach).
//   - The reconciler of RateLimitPolicy writes the status of policies. It is a pure function of
//     the policy, the results of the checks and the last observation of the enforcers.
//
// The first three store their results in poolCache, and enqueue the objects whose status changes.
//
// Decisions about requests never wait for this package.
package controllers
