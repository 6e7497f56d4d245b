package main

import (
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var storedCommand = command{
	name:    "stored",
	summary: "show what the enforcers of a pool have stored",
	usage: `Shows what the enforcers of a pool have stored: for each limit, the number of counters, the
tokens that clients have used or reserved, and the number of enforcers that list them. Two
enforcers store each usage record, but only its owner lists it. Limits that refill in less
than a minute are not stored, unless they have charge: Always. The command also names the
enforcers that do not store their counts. With PostgreSQL, it shows the age of the last sync,
and the pools that share Global limits.

With -o json, it prints a line for each counter and enforcer. The sum of the tokens of all
enforcers is what a client has used or reserved. Refunds can make a line negative: count a
negative sum as 0. Clients appear as hashes, because enforcers do not store their names. The
exit code is then 1 if an enforcer does not answer or does not store its counts.

Usage:
  kubectl sluice stored [flags]

Examples:
  kubectl sluice stored
  kubectl sluice stored -n shop
  kubectl sluice stored -o json > counts.ndjson
`,
	namespace: "`namespace` of the policies (default: all, and counts without a policy)",
	read: func(*pflag.FlagSet) func([]string) (plugin.Command, error) {
		return func(args []string) (plugin.Command, error) { return plugin.Stored{}, atMost(args, 0, "flags") }
	},
}
