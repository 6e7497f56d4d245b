// Package robustness checks the promises of docs/guarantees.md for every kind of limit.
// It follows the robustness tests of etcd:
//
//  1. A seed generates a Script: a pool, some limits, and a sequence of faults.
//  2. Run plays the script on a Cluster, and records every call and fault in a History.
//  3. History.Verdict compares the history with the laws.
//  4. Shrink removes the parts of a failing script that the failure does not need.
//
// There are two clusters. Package simulated runs engines and a model of membership in virtual time, and package
// processes runs real enforcers in network namespaces. Only that one can have a Database.
// docs/testing.md has the commands.
//
// # Laws
//
//	bound      no limit admits more than its bound, or than the highest number that a client has had
//	lost       no usage, slot, hold or ban is lost
//	doubled    no usage is counted twice, no returned slot stays in use, and a lower limit leaves no debt
//	answered   every call is admitted or denied
//	denied     no client within its limit is denied, in a healthy pool not even in a burst; none while limits are paused
//	yield      a greedy client gets its rate, and no slot stays free while a request waits
//	inTime     no request waits longer than its limit and its caller allow
//	quiet      an idle pool sends only its heartbeats
//	timely     each node that gets calls has the true time, although one clock is wrong; an enforcer that is far off stays out
//	billed     the usage view of the database shows the admitted costs
//	credits    credits pay only if the real cost does not fit the quota; bound, lost and doubled hold for each of the two
//
// promises.go has the first table of the manual: what a rollout, a crash or a split may add to a bound. Every other exception
// is an Excuse, which checks its own cause. The checker prints how often each was needed.
//
// GenerateYear adds milestones to a seed, such as the end of a month or a rename. They run only in virtual time, and
// yearlaws.go says what they mean for the laws. GenerateClocks adds wrong clocks to the end of a month, see clocks.go.
// GenerateCredits adds prepaid credits and restores, see credits.go.
//
// WithCheckpoints gives a script the Secrets of a default pool. checkpoints.go has their laws.
//
// Real runs also have stalls of the machine. stalls.go has what they can explain.
//
// To add a kind of limit, give it a Kind, clients in clients.go, and bounds in promises.go.
package robustness
