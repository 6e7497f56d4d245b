package main

import (
	"errors"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var sharesCommand = command{
	name:     "shares",
	summary:  "show how clients share a capacity",
	complete: completePolicy,
	usage: `Shows how clients share the capacity of a limit with algorithm FairShare. Clients that are
held back come first. They appear as hashes, unless the limit has keyVisibility: Plain. Their
calls come from a sample.

GUARANTEED is what a client gets if all active clients ask for their shares. SHARE is what
it may use now. Both are tokens per second, or requests in flight.

For a limit with inFlight and wait, with or without FairShare, it shows each client's slots in
use, its waiting requests, and how long the oldest of them has waited.

Usage:
  kubectl sluice shares POLICY [flags]

Examples:
  kubectl sluice shares search -n shop
  kubectl sluice shares search -n shop --interval 10s -o json
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		interval := set.Duration("interval", 5*time.Second, "`time` for which the enforcers sample requests, at most 20s")
		return func(args []string) (plugin.Command, error) {
			switch {
			case len(args) == 0:
				return nil, errors.New("the policy is missing: write its name")
			case *interval > 20*time.Second:
				return nil, errors.New("--interval is too long: write at most 20s")
			}
			return plugin.Shares{Policy: args[0], Interval: *interval}, atMost(args, 1, "POLICY")
		}
	},
}
