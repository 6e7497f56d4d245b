package main

// The numbers of the cases' policies. Each expectation sends one request more than the largest limit admits.
const (
	freeLimit    = 2
	proLimit     = 4
	requestsSent = proLimit + 1
	costBudget   = 30

	freePlan = "free"
	proPlan  = "pro"
)

// expectation is a client's requests, and how many of them the author of the policy expects to pass.
// The expectations of one case have different users, so each begins with a full counter.
type expectation struct {
	why      string
	user     string
	headers  map[string]string
	forges   string // a header that gets another value in each request
	claims   map[string]string
	admitted int // with claims, the judge asks "kubectl sluice explain" instead
}

func ownCounters(header string) []expectation {
	const why = "distinct clients have distinct counters"
	return []expectation{
		{why: why, user: "alice", headers: map[string]string{header: "alice"}, admitted: freeLimit},
		{why: why, user: "bob", headers: map[string]string{header: "bob"}, admitted: freeLimit},
	}
}

func authenticatedCounters() []expectation {
	const why = "distinct API keys have distinct counters"
	return []expectation{
		{why: why, user: "alice", admitted: freeLimit},
		{why: why, user: "bob", admitted: freeLimit},
	}
}

// unforgeableCounters cannot all hold if the header is set to a constant. The status must then say so.
func unforgeableCounters(header string) []expectation {
	return []expectation{
		{why: "a client cannot choose a header that is set for it", user: "alice", forges: header, admitted: freeLimit},
		{why: "distinct clients have distinct counters", user: "bob", forges: header, admitted: freeLimit},
	}
}

func oneCounter(header string) []expectation {
	const why = "all clients have the value that the Gateway sets before anything else"
	return []expectation{
		{why: why, user: "alice", forges: header, admitted: freeLimit},
		{why: why, user: "bob", forges: header, admitted: 0},
	}
}

func chosenPlans(header string) []expectation {
	const why = "the client's header selects the override"
	return []expectation{
		{why: why, user: "alice", headers: map[string]string{header: proPlan}, admitted: proLimit},
		{why: why, user: "bob", headers: map[string]string{header: freePlan}, admitted: freeLimit},
	}
}

func fixedPlan(header, plan string) []expectation {
	const why = "a client cannot choose a header that is set for it"
	return []expectation{
		{why: why, user: "alice", headers: map[string]string{header: proPlan}, admitted: limitOf(plan)},
		{why: why, user: "bob", headers: map[string]string{header: freePlan}, admitted: limitOf(plan)},
	}
}

// addedPlan has no client with a header of its own, because two values have no obvious meaning.
func addedPlan(plan string) []expectation {
	return []expectation{{why: "the header that the route adds selects the plan", user: "alice", admitted: limitOf(plan)}}
}

// authenticatedPlans has a user whose name is that of the plan.
func authenticatedPlans() []expectation {
	const why = "a client cannot choose a header that the authentication sets"
	return []expectation{
		{why: why, user: "alice", headers: map[string]string{userHeader: proPlan}, admitted: freeLimit},
		{why: why, user: proPlan, headers: map[string]string{userHeader: freePlan}, admitted: proLimit},
	}
}

func limitOf(plan string) int {
	if plan == proPlan {
		return proLimit
	}
	return freeLimit
}

func reportedCosts(header string) []expectation {
	const why = "the cost is what the backend reported"
	return []expectation{
		{why: why, user: "alice", headers: map[string]string{respondHeader: header + "=15"}, admitted: costBudget / 15},
		{why: why, user: "bob", headers: map[string]string{respondHeader: header + "=10"}, admitted: costBudget / 10},
	}
}

func explainedClaims(claim string) []expectation {
	const why = "a claim means what kubectl sluice explain shows"
	return []expectation{
		{why: why, user: "alice", claims: map[string]string{claim: "read write"}},
		{why: why, user: "bob", claims: map[string]string{claim: "read"}},
	}
}
