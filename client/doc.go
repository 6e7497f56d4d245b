// Package client provides distributed rate limiting with Sluice, for Go programs that limit their callers or are limited themselves.
//
// A [Client] asks the enforcers of a pool. Allow decides one request, Wait waits until it is
// admitted, and Reserve keeps an estimated cost until the real one is known:
//
//	limits, err := client.New(client.Options{Target: "dns:///default-enforcers.sluice-system:8081"})
//	...
//	decision, err := limits.Allow(ctx, client.Request{Domain: "models", Descriptor: client.Descriptor{"api_key": "alice"}})
//
// Handler and UnaryServerInterceptor limit a whole server.
//
// A [Retrier] calls a service that is limited, by Sluice or by any other limiter. It repeats what
// may be repeated, and spreads the repeated calls.
//
// Package outbox keeps what can wait until the service has capacity.
//
// docs/clients.md describes the Client, and docs/retries.md the Retrier and the outbox.
package client
