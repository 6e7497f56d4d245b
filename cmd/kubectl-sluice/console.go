package main

import (
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var consoleCommand = command{
	name:    "console",
	summary: "open the page with the figures of a pool",
	usage: `Serves the console of a pool at 127.0.0.1, and prints its address. The page has the
figures of all namespaces, so it needs the Role sluice-observer.

Usage:
  kubectl sluice console [flags]

Examples:
  kubectl sluice console
  kubectl sluice console --pool edge --port 9090
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Console
		set.IntVar(&c.Port, "port", 0, "`number` of the local port (default: a free one)")
		return func(args []string) (plugin.Command, error) { return c, atMost(args, 0, "flags") }
	},
}
