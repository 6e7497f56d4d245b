// Package estimate has the arithmetic of approximate sharing, for one counter. A node decides each
// request by its own estimate of the counter and never waits for another node. Package gossip
// carries the messages.
//
// # Roles
//
//   - The owner is one node of the pool. It keeps the [Ledger]: the level, which is the number of
//     tokens left, and a forecast for each node.
//   - Every node that uses the counter keeps an [Estimate] of the level. The owner does so too.
//   - The backup is the node that takes over from the owner. It has a copy of the level.
//
// # Messages
//
//	Report     node to owner          tokens used in total, and demand
//	Update     owner to node          the level, and the usage and demand of the other nodes
//	Register   node to new owner      a Report, with what the node predicts for the others
//	HandOver   old to new owner       the level, and the usage and demand of all nodes
//
// Each message replaces the earlier ones of its sender. So a repeated or late one changes nothing,
// and the next one makes up for a lost one. Near the limit, nodes without requests also get an
// Update now and then. So a client that moves to another node does not find a full counter there.
//
// # Dead reckoning
//
// Demand is what clients request, in tokens per second. Near the limit, all nodes admit the same
// part of it, the admission probability:
//
//	p = (refill + (level - target level) / 100 ms) / total demand     from 0 to 1
//
// Between two messages, the owner predicts the usage of each node, and each node that of the
// others:
//
//	used(t) = used + demand × ∫ p dt
//
// ∫ p dt is the admission integral, in seconds. The target level is the tokens that nodes leave as
// headroom for errors. The unthrottled rate is the usage if no request were denied.
//
// A node makes the same prediction for itself, so it can see how wrong the owner is. It reports
// again when the error exceeds a margin. In the same way, the owner sends an update to a node when
// that node's estimate is wrong. While the demand is steady, there is little to send.
//
// For example, a limit allows 1000 tokens per second, and clients request 2000 per second from each
// of two nodes. Both compute p = 0.25 and admit 500 per second. When the requests to one node stop,
// it reports a demand of 0, and the owner sends an update to the other node. That one now computes
// p = 0.5 and admits 1000 per second.
//
// # Errors
//
// Reports arrive late, so nodes can admit more than is left. The level is then below zero, an
// overdraft, and all nodes deny until refill has repaid it. In the long run the pool admits what
// the limit allows.
//
// Invariants:
//   - No node alone admits more than the limit, whatever the messages say. But if the limit allows refunds, or the client has
//     reserved tokens, a node must believe an owner that says they have returned. See noteRefunds.
//   - The usage in a report is exact. Only levels, rates and predictions are estimates.
//   - A prediction ends [Hold] after the message that it is based on.
//
// # Special cases
//
//   - Leeway: a node may use some tokens without a report. A counter that no node uses more than
//     that has neither Estimates nor a Ledger, and causes no messages.
//   - Slow limits, up to 100 requests per second: nodes report their usage without a forecast, until
//     the client is denied. So does a faster default limit, unless it is a bucket with a steady client. See view.predicts.
//   - Low-rate limits, below 10 tokens per second: a single token matters, so nodes report each one
//     near the limit. All forecasts are constant rates.
//   - A node with more than half of the demand: its p is higher, because it may use what the others
//     leave. Above 60 % its forecast is a constant rate.
//   - Small bursts: refill during the delay of messages may exceed the burst. Nodes then share the
//     counter as if the burst were larger, see Rule.slack.
//   - New clients: with a cold-start quota, a node admits only its part of the burst until the
//     owner has answered, see [NewRule].
//   - Unreported usage: a new owner predicts the usage of nodes that have not registered yet. In a
//     network partition, it keeps the forecasts of unreachable nodes until they expire.
//   - Windows: a fixed window has no refill in the formula for p. A window has no leeway per
//     second either, because used tokens return only when the window moves on. Messages say when
//     its tokens were used, see [Window].
//
// # Where to begin
//
// For a node, read [Forecast], [Estimate.Admits], [Counter.Due] and [Counter.Report]. For the
// owner, read [Ledger.Apply] and [Ledger.Check]. The file tuning.go lists all constants, and what
// happens if one is larger or smaller.
//
// All functions are pure: time is an argument, and there is no randomness.
package estimate
