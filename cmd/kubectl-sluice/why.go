package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var whyCommand = command{
	name: "why", offline: true, namespace: "search only the limits of this `namespace` (default: all)",
	summary:  "show which limits denied a client, from the logs of the enforcers",
	complete: completeFiles,
	usage: `Says which limits denied a client, how often, and when that ended. It reads the logs of all
enforcers of a pool with spec.denialLog, also inside an export of a log store as text or JSON.
It needs no cluster. A LOG may be compressed with gzip; - is standard input.

The exit code is 4 if the logs may lack some denials of the client, such as during a flood.

Usage:
  kubectl sluice why --key VALUE [--at TIME] LOG... [flags]

Examples:
  kubectl logs -n sluice-system -l sluice.dev/pool=default --tail=-1 | kubectl sluice why --key alice
  kubectl sluice why --key 203.0.113.7 --at '2026-03-02 14:05' --within 10m enforcers.log.gz
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Why
		set.StringArrayVar(&c.Key, "key", nil, "`value` of the client's key, of a part of it, or its hash; an address also finds its networks; repeat it to find any of several")
		at := set.String("at", "", "`time` to search: a day such as yesterday or 2026-03-02, or a time such as 14:05, '2h ago', 'yesterday 2pm CET' or a Date header (default: the whole log)")
		within := set.Duration("within", time.Hour, "`duration` to search before and after a time of day in --at")
		set.StringVar(&c.Limit, "limit", "", "search only this `limit`, as [[NAMESPACE/]POLICY/]LIMIT (default: all)")
		return func(args []string) (_ plugin.Command, err error) {
			c.Paths = args
			switch {
			case len(c.Key) == 0 || slices.Contains(c.Key, ""):
				return nil, errors.New("name the client: add --key VALUE, such as its API key or its address")
			case *within <= 0:
				return nil, fmt.Errorf("--within %v: write a positive duration, such as 10m", *within)
			}
			isDay := true
			if *at != "" {
				c.From, isDay, err = parseTime(*at, time.Now())
			}
			switch {
			case err != nil:
			case !isDay:
				c.From, c.To = c.From.Add(-*within), c.From.Add(*within)
			case set.Changed("within"):
				err = errors.New("--within needs a time of day in --at, such as '2026-03-02 14:05': add one, or remove --within")
			case *at != "":
				c.To = c.From.AddDate(0, 0, 1)
			}
			return c, err
		}
	},
}
