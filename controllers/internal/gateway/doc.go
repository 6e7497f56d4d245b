// Package gateway writes the hooks that make the proxies of Gateways ask a pool. Package attach plans them; this one watches the
// objects of Gateway API, and applies the plan.
package gateway
