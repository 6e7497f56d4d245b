package request

// The kinds of the Gateway API to which a policy can attach.
const (
	Gateway   = "Gateway"
	HTTPRoute = "HTTPRoute"
	GRPCRoute = "GRPCRoute"
)

// Route says where a request has entered the cluster.
type Route struct {
	Gateway string // namespace/name

	// Kind is HTTPRoute or GRPCRoute. Kind, Namespace and Name are empty if no route has matched.
	Kind, Namespace, Name string

	// Rule is the name of the route's rule. It is empty for a rule without a name.
	Rule string
}
