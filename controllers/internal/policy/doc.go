// Package policy writes the status of RateLimitPolicies. It is a pure function of the policy, the result of its pool's checks and
// the last observation of the enforcers (status.go). The checks themselves are in internal/policy/assemble.
package policy
