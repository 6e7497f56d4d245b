// Package lastattempt marks a call after which its caller may fail open. An overloaded enforcer decides such a call instead of
// refusing it.
package lastattempt

// Key is the HTTP header, or the key of the gRPC metadata. Its value is 1.
const Key = "sluice-last-attempt"
