// Package controllers is the manager. It runs the enforcers of pools, turns policies into the
// document that enforcers load, and writes the status of both resources. [Setup] connects its parts, which are below internal:
//
//   - pool reconciles an EnforcerPool: its pods, its keys and its document.
//   - policy writes the status of a RateLimitPolicy.
//   - gateway writes the hooks that make the proxies of a Gateway ask a pool, as attach plans them.
//   - collect polls the enforcers, and observe reads their reports.
//   - poolcache carries results from each of these to the others.
//   - kube has what they all need of Kubernetes.
//
// Decisions about requests never wait for this package.
package controllers
