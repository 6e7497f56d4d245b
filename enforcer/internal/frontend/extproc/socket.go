package extproc

import (
	"net/http"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// sight is how much an enforcer sees of a WebSocket.
//
// Envoy 1.39, and late patches of 1.37 and 1.38, keep headers that an enforcer has answered until their streamed body begins. But
// neither side of a socket sends a message before the handshake has reached the other one, and some servers wait for the client.
type sight uint8

const (
	seesAll sight = iota

	// seesLate asks for the client's messages only with the server's handshake. That opens a socket with each version of
	// Envoy if its server sends the first message.
	seesLate

	// seesServer asks for the server's messages, and not even for its handshake.
	seesServer
)

// sightOf returns the sight for a minor version of Envoy 1, which is 0 if it is unknown.
func (x *exchange) sightOf(minor int) sight {
	switch {
	case !x.bodies.IsSocket(), minor > 39, minor > 0 && minor < 37:
		return seesAll
	case minor == 0, x.bodies.ReadsResponseHeaders():
		return seesLate
	}
	return seesServer
}

// inferHandshake stands in for the headers of a response, by the first byte of its body.
func (x *exchange) inferHandshake(first byte) {
	x.response.Status = http.StatusOK
	x.response.Headers = new(canonical.Headers)
	// A frame begins with its final bit, or else with the opcode 1 or 2. JSON, events and gzip begin otherwise.
	if first >= 0x80 || first <= 2 {
		x.response.Status = http.StatusSwitchingProtocols
	}
	x.bodies.BeginResponse(x.response.Status, x.response.Headers) // a socket has been decided
}
