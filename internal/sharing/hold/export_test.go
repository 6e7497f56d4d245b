package hold

import "slices"

// Kind is the type of a message.
type Kind = kind

// The messages, as the package comment names them.
const (
	KindAsk     = kindAsk
	KindAnswer  = kindAnswer
	KindPut     = kindPut
	KindAck     = kindAck
	KindClaim   = kindClaim
	KindConfirm = kindConfirm
	KindWait    = kindWait
	KindQueued  = kindQueued
	KindTurn    = kindTurn
	KindPoll    = kindPoll
)

// The constants that tests of the protocol depend on.
const (
	CallTime = callTime
	PollTime = pollTime
)

// Carries reports whether a frame has a message of the given kind.
func Carries(data []byte, k Kind) bool {
	f, err := decode(data)
	return err == nil && slices.ContainsFunc(f.entries, func(e entry) bool { return e.kind == k })
}
