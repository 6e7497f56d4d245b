package headers

// LastAttempt is the header, or the key of gRPC metadata, that marks a call after which its caller may fail open. An overloaded
// enforcer decides such a call instead of refusing it.
const LastAttempt = "sluice-last-attempt"
