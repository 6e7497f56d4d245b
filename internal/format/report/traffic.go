package report

import "slices"

// Traffic says that a request for a target of some policy has arrived through a Gateway. An enforcer reports it until it
// restarts, or until no policy has the target.
type Traffic struct {
	Gateway string `json:"gateway"` // namespace/name

	// Kind is Gateway, HTTPRoute or GRPCRoute. Rule is the sectionName of the target, if it has one.
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Rule      string `json:"rule,omitempty"`
}

// Unsupplied says that a limit reads a value that a front end has not supplied in any call of the last ten minutes.
// A policy has at most one for each value and front end. With the values EmptyKey and ProxyAddress, it says that the key of a
// limit does not tell its clients apart. With MaxWait, it says that some callers of a limit with wait could not wait.
// With Slot, it says that the callers of a limit on requests in flight take no slots at this enforcer.
type Unsupplied struct {
	Namespace string `json:"namespace"`
	Policy    string `json:"policy"`
	Limit     string `json:"limit"`

	Value    string `json:"value"`    // request, descriptors, identity, jwt, request.json, route, route.rule, response, usage, or limit if it is skipped; or one of the constants
	Frontend string `json:"frontend"` // as in the label frontend of metrics; may be empty with the constants

	// Message describes the effect and the remedy to the author of the policy. It names the limit.
	Message string `json:"message"`
}

// The values of Unsupplied.Value that are about a key.
const (
	EmptyKey     = "key"
	ProxyAddress = "source.address"
)

// FailedRate is the Unsupplied.Value for an expression of overrides[].when or rate.from that fails.
const FailedRate = "rate"

// FailedCost is the Unsupplied.Value for a cost whose field is missing in the body.
const FailedCost = "cost"

// UnreadableContent is the Unsupplied.Value for requests that a shadow limit would refuse, whose invalid cost has passed,
// or whose model has no price.
const UnreadableContent = "content"

// MaxWait is the Unsupplied.Value for requests that were denied at once, because their callers declared no time to wait.
const MaxWait = "maxWait"

// Slot is the Unsupplied.Value for calls that only check whether a slot is free. See IsRefutedBy before you show it for a pool.
const Slot = "slot"

// LimitName returns the name of a limit in State.SlotsTaken.
func LimitName(namespace, policy, limit string) string { return namespace + "/" + policy + "/" + limit }

// IsRefutedBy reports whether u says that no slots are taken, although the State.SlotsTaken of some enforcer has its limit.
func (u *Unsupplied) IsRefutedBy(slotsTaken []string) bool {
	return u.Value == Slot && slices.Contains(slotsTaken, LimitName(u.Namespace, u.Policy, u.Limit))
}

// IsAboutKey reports whether the traffic contradicts the key of the limit, whichever front end it came through.
func (u *Unsupplied) IsAboutKey() bool { return u.Value == EmptyKey || u.Value == ProxyAddress }

// String returns the message with the name of its policy.
func (u *Unsupplied) String() string { return u.Namespace + "/" + u.Policy + ": " + u.Message }
