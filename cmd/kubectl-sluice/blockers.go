package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var blockersCommand = command{
	name:    "blockers",
	summary: "list the objects that block a rollback",
	usage: `Lists the policies that block a rollback, because they use something that
the earlier release lacks. After a rollback, such a policy can stay Ready without any
effect. The exit code is 1 if there are any. Run it before the rollback: afterwards, the API
server hides those fields.

Usage:
  kubectl sluice blockers RELEASE [flags]

Examples:
  kubectl sluice blockers 0.10
  kubectl sluice blockers 0.10 -n shop
`,
	namespace: "`namespace` of the policies (default: all)",
	read: func(*pflag.FlagSet) func([]string) (plugin.Command, error) {
		return func(args []string) (plugin.Command, error) {
			if len(args) != 1 {
				return nil, errors.New("write the release to go back to, such as 0.10")
			}
			return plugin.Blockers{Release: args[0]}, nil
		}
	},
}
