package frontends

import "time"

// The settings of a front end for the table.
const (
	// Domain is for front ends that send a request.
	Domain = "table"

	// DescriptorDomain is for front ends that send the descriptor entries path, user and request_id.
	DescriptorDomain = "table-descriptors"

	// PathPrefix begins all paths. They are also the names of gRPC methods.
	PathPrefix = "/" + service + "/"

	// CostPath is the path whose requests reserve Estimate tokens. The application never sends their cost.
	CostPath = PathPrefix + "Cost"
	Estimate = 600

	// TrustedHops is the number of proxies that the checks pretend to have in front of the front end.
	TrustedHops = 1
)

const (
	service = "table.Application"

	oncePath    = PathPrefix + "Once"
	statusPath  = PathPrefix + "Status"
	addressPath = PathPrefix + "Address"
	slotPath    = PathPrefix + "Slot"
	modelPath   = PathPrefix + "Model"
	planPath    = PathPrefix + "Plan"
	hiddenPath  = PathPrefix + "Hidden"
	streamPath  = PathPrefix + "Stream"

	// streamTime is longer than the timeout of the limit stream, and than the 5 s for which the Go client gets a slot.
	streamTime = 6 * time.Second
)

// Policies are the limits for the table. The slot of the limit slot outlasts each check, so only a front end can return it.
const Policies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: table, namespace: shop}
spec:
  domain: table
  limits:
  - {name: once, when: ["request.path.endsWith('/Once')"], key: ["request.headers['x-user']"], rate: {requests: 1, per: 24h}}
  - {name: address, when: ["request.path.endsWith('/Address')"], key: [source.address, "request.headers['x-user']"], rate: {requests: 1, per: 24h}}
  - {name: list, when: ["request.headers['x-forwarded-for'] == 'never'"], rate: {requests: 1, per: 24h}}
  - {name: tokens, when: ["request.path.endsWith('/Cost')"], key: ["request.headers['x-user']"], rate: {requests: 1000, per: 24h}}
  - {name: team, when: ["request.path.endsWith('/Cost') || request.path.endsWith('/Status')"], key: ["request.headers['x-team']"], inFlight: {requests: 1, timeout: 1h}}
  - name: failures
    when: ["request.path.endsWith('/Status')"]
    key: ["request.headers['x-user']"]
    rate: {requests: 1, per: 24h}
    cost: "response.status == 200 ? 0 : 1"
  - {name: slot, when: ["request.path.endsWith('/Slot')"], key: ["request.headers['x-user']"], inFlight: {requests: 1, timeout: 1h}}
  - {name: stream, when: ["request.path.endsWith('/Stream')"], key: ["request.headers['x-user']"], inFlight: {requests: 1, timeout: 3s}}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: table-descriptors, namespace: shop}
spec:
  domain: table-descriptors
  limits:
  - {name: once, when: ["descriptor['path'].endsWith('/Once')"], key: ["descriptor['user']"], rate: {requests: 1, per: 24h}}
  - name: slot
    when: ["descriptor['path'].endsWith('/Slot')"]
    key: ["descriptor['user']"]
    inFlight: {requests: 1, timeout: 1h, slot: "descriptor['request_id']"}
---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: table-on-deny, namespace: shop}
spec:
  domain: table
  limits:
  - {name: model, when: ["request.path.endsWith('/Model')"], key: ["request.headers['x-user']"], rate: {requests: 1, per: 24h}, onDeny: {status: 402, format: OpenAI}}
  - name: hidden
    when: ["request.path.endsWith('/Hidden')"]
    key: ["request.headers['x-user']"]
    rate: {requests: 1, per: 24h}
    onDeny: {status: 451, message: Not today., format: Anthropic, quotaHeaders: Hide}
  - name: plan
    when: ["request.path.endsWith('/Plan')"]
    key: ["request.headers['x-user']"]
    algorithm: FixedWindow
    sharing: Exact
    onUnreachable: Deny
    rate: {requests: 1, per: Year, from: {requests: "int(request.headers['x-quota'])"}}
    overrides: [{when: ["request.headers['x-plan'] == 'pro'"], rate: {requests: 3, per: Year}}]
`
