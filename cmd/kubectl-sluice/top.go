package main

import (
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var topCommand = command{
	name:     "top",
	summary:  "show how much each limit admits and denies",
	complete: completePolicy,
	usage: `Shows for every limit how much all enforcers of its pool admit and deny per second, how
many clients it counts, and the percentage of admitted tokens above the limit.

The bar shows how much of the capacity is used, if all clients share it. For
other limits it shows the percentage of denied requests.

A second table names the busiest clients of limits with keyVisibility: Plain. Their rates come
from a sample of up to 20 seconds. The keys of other limits are never shown.

The last table lists the most denied clients of the last five minutes, and the bans. Copy a
hash with its quotes into keys reset, or into an override with deny: true.

A terminal shows new figures until you press Ctrl-C. Elsewhere, as in a script, they are
printed once; --once=false prints them again and again.

Usage:
  kubectl sluice top [POLICY] [flags]

Examples:
  kubectl sluice top -n shop
  kubectl sluice top -A --interval 5s
  kubectl sluice top storefront -n shop --once -o json
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var t plugin.Top
		set.BoolVarP(&t.All, "all-namespaces", "A", false, "show the policies of all namespaces")
		set.DurationVar(&t.Interval, "interval", 2*time.Second, "`time` between updates; each figure is the average over it")
		set.BoolVar(&t.Once, "once", false, "print the figures once, after one interval, and exit; the default where the output is no terminal")
		return func(args []string) (plugin.Command, error) {
			t.Policy = strings.Join(args, "")
			return t, atMost(args, 1, "POLICY")
		}
	},
}
