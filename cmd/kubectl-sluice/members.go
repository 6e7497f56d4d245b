package main

import (
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var membersCommand = command{
	name:    "members",
	summary: "show the enforcers of a pool, also those inside Envoy",
	usage: `Shows the enforcers of a pool, and its guests: the enforcers outside the pool's pods, such
as those inside Envoy. All should have the same policies, a digest of which is shown.

Usage:
  kubectl sluice members [flags]

Examples:
  kubectl sluice members
  kubectl sluice members --pool edge -o json
`,
	read: func(*pflag.FlagSet) func([]string) (plugin.Command, error) {
		return func(args []string) (plugin.Command, error) { return plugin.Members{}, atMost(args, 0, "flags") }
	},
}
