// Package enforcer runs one enforcer: an engine that decides requests, the sources of its
// policies and peers, the transport to other enforcers, and the front ends that proxies call.
//
// This package has only the options, the wiring, the lifecycle and thin public wrappers. The section
// Packages of docs/architecture.md lists the packages below it by topic, each with the question that
// it answers. Packages up to engine are pure: they take time and randomness as arguments.
package enforcer
