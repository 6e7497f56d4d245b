// Package headers has the rule for repeated request headers. Limits read the first value of a header, and some
// applications read the last. With "X-Api-Key: random" before its real key, a client would get a new quota for each
// request. So front ends refuse a request with different values for a header that a limit reads.
package headers

import (
	"slices"
	"strings"
)

// Conflicting reports whether a header has different values although it is not a list. The name may have any case.
func Conflicting(name string, values []string) bool {
	return len(values) > 1 && slices.ContainsFunc(values[1:], func(v string) bool { return v != values[0] }) && !IsList(name)
}

// Conflicts returns the sorted, lower-case names of the conflicting headers in an http.Header or in gRPC metadata.
func Conflicts(headers map[string][]string) (names []string) {
	for name, values := range headers {
		if len(values) > 1 && Conflicting(name, values) {
			names = append(names, strings.ToLower(name))
		}
	}
	slices.Sort(names)
	return names
}

// ConflictMessage returns the reason for refusing a request with a conflicting header.
func ConflictMessage(name string) string {
	return "the header " + name + " has different values or another spelling, and a rate limit reads it: send it once, with exactly that name"
}

// IsList reports whether clients and proxies may split a header over several lines. The name may have any case.
func IsList(name string) bool {
	switch strings.ToLower(name) {
	case "accept", "accept-charset", "accept-encoding", "accept-language", "cache-control", "connection", "content-encoding",
		"content-language", "expect", "if-match", "if-none-match", "pragma", "te", "trailer", "transfer-encoding", "upgrade", "via", // RFC 9110 to 9112
		"cookie",                                   // HTTP/2 and HTTP/3 split it
		"forwarded", "x-forwarded-for", "cdn-loop", // each proxy appends to them
		"baggage", "tracestate", "prefer", "priority", "grpc-accept-encoding", "sec-websocket-extensions", "sec-websocket-protocol":
		return true
	}
	return false
}
