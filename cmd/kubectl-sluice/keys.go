package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var keysCommand = command{
	name:     "keys",
	summary:  "show how much a client has left of a limit, or reset it",
	complete: completeKeys,
	usage: `Shows the counter of one client of a limit, on every enforcer of the pool: how much is
left, when it is full again, how much is used, how much open reservations hold, and when
a ban ends.

Long limits and budgets have usage records, so all enforcers show the same balance. For
other limits it is approximate: an enforcer that the client does not use knows its counter
only roughly, and least of all far from the limit. With sharing Exact, one enforcer owns
the count. Only that one is shown, with the tokens that it lent to others.

keys reset resets the client's quota on all enforcers, lifts its ban, and says what it has
removed. With records, it also voids the client's open holds. Without them, requests at the
same time may be refunded too, and usage that an enforcer has not reported yet may stay
charged. Both are a small part of the quota.

A limit with credits also shows those of the client's row. A reset of the limit leaves them
alone. To refill them, reset LIMIT.credits with the same key; the command asks first.

Usage:
  kubectl sluice keys POLICY LIMIT [--key VALUE]... [flags]
  kubectl sluice keys reset POLICY LIMIT [--key VALUE]... [flags]

Examples:
  kubectl sluice keys storefront per-client -n shop --key alice
  kubectl sluice keys reset storefront per-client -n shop --key alice
  kubectl sluice keys reset storefront per-client -n shop --key alice --service-account support
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var k plugin.Keys
		set.StringArrayVar(&k.Key, "key", nil, "the client's `value`, or its hash from top; repeat it for each part of the key, in order; omit it for a limit without a key")
		set.BoolVar(&k.RefillCredits, "refill-credits", false, "reset LIMIT.credits without asking")
		return func(args []string) (plugin.Command, error) {
			k.Reset = len(args) > 2 && args[0] == "reset"
			if k.Reset {
				args = args[1:]
			}
			if len(args) < 2 {
				return k, errors.New("name a policy and one of its limits: keys POLICY LIMIT --key VALUE")
			}
			k.Policy, k.Limit = args[0], args[1]
			return k, atMost(args, 2, "POLICY and LIMIT")
		}
	},
}
