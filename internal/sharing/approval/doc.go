// Package approval is the step of approximate sharing that makes small limits precise, and stops sudden bursts. Usage takes some milliseconds to
// reach the other nodes, so 20 parallel requests could pass a limit of 5 at each node. Therefore a node that would admit
// such a request first asks the key's owner, which decides all these questions on one counter.
//
// That counter is only a cache. Usage is still charged, shared, stored and billed by packages gossip and record. The owner can
// reject a request, correct its reading, and excuse a small [Lag] of the node's copy. Without an answer, that copy decides.
//
// A large limit asks only while a client is faster than gossip, see sudden.go. For burstTime, its owner then lets all nodes together
// take no more than the best of their copies had left. That owner sees only a part of the usage, so it can only reject.
//
// A request that a node's copy denies can wait a moment for tokens that its client has just returned, see doubt.go.
//
// # Messages
//
//	question     node to owner   may this request take these tokens? It is sent once.
//	answer       owner to node   approved, rejected or unknown, and what is left
//	withdrawal   node to owner   do not count that question; repeated until it is confirmed
//	refund       node to owner   these tokens no longer count; repeated until it is confirmed
//	receipt      owner to node   confirms a withdrawal or a refund
//
// # Promises
//
//   - While all questions are answered, the owner of a small limit approves what a single limiter would admit.
//   - A request waits at most [MaxWait] for all its owners together, and not at all for one that has been silent.
//   - The owner's counter has no tokens that the client has not used, apart from messages on their way. A node withdraws a
//     question whose request is denied or canceled, or whose answer is late.
//   - A repeated or overtaken message counts nothing twice.
//   - In doubt, the owner forgets: when the owners change, after a freeze, and when its table is full. So nothing is
//     handed over, and the worst outcome is that of sharing Gossip.
//
// The owner's counter for a short limit has only the tokens that it has approved, because estimates may contain forecasts. For one
// period after it has forgotten its counters, it also limits each burst to the most that any asking node expects to be left.
// A bucket also follows a node that finds it empty.
// For a limit with records, the counter begins with the owner's record, and lasts only until the record has caught up.
// With a cost from the response, a question has the estimate, and the settlement sends a refund if the real cost is lower.
//
// A [Request] has the questions of one request, and a [Node] sends and answers them.
package approval
