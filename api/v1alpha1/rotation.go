package v1alpha1

// ConditionRotatingKey is True while the gossip key of a pool is being replaced, and absent otherwise.
// The message names the enforcers and guests that the rotation waits for. Ready does not depend on it.
//
// Reasons: GuestRemoved, Requested.
const ConditionRotatingKey = "RotatingKey"

// Reasons of ConditionRotatingKey.
const (
	// ReasonGuestRemoved means that a namespace left spec.guests, and still knows a valid key.
	ReasonGuestRemoved = "GuestRemoved"

	// ReasonRequested means that spec.gossipKeyRotation has changed.
	ReasonRequested = "Requested"
)
