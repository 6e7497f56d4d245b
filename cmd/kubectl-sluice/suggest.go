package main

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var suggestCommand = command{
	name: "suggest", offline: true, namespace: "`namespace` of the policy (default: none, so kubectl apply chooses it)",
	summary:  "print a policy whose limits fit the clients in an access log",
	complete: completeFiles,
	usage: `Prints a RateLimitPolicy with limits per second, minute and hour. They allow twice the peaks of the
busiest browser in some access logs, and deny no request of at least 99% of the clients. Scripts far
above every browser are not spared. It needs no cluster.
A LOG may be compressed with gzip; - is standard input.

The policy goes to standard output, and is in mode Shadow. The clients' peaks, a tighter and a more
generous candidate, and the clients that the policy would deny go to standard error.

Usage:
  kubectl sluice suggest --key EXPRESSION LOG... [flags]

Examples:
  kubectl sluice suggest --key 'source.address.network(64)' access.log >policy.yaml
  kubectl sluice suggest --key source.address --headroom 4 --html suggest.html access.log >policy.yaml
  kubectl sluice suggest --key "request.headers['x-api-key']" --when "request.path.startsWith('/api/')" \
    --untouched 99.9% -n shop --target httproute/storefront access.log.*.gz
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Suggest
		set.StringArrayVar(&c.Key, "key", nil, "`expression` that identifies a client, as in the key of a limit; repeat it for several parts")
		set.StringArrayVar(&c.When, "when", nil, "`condition` that selects the requests to limit; repeat it for several, which must all hold")
		untouched := set.String("untouched", "99%", "`percentage` of the clients that must have no denied request")
		set.BoolVar(&c.SpareScripts, "spare-scripts", false, "let --untouched also spare scripts far above every browser, such as the customers of an API")
		set.Float64Var(&c.Headroom, "headroom", plugin.DefaultHeadroom,
			"`factor` between the peaks of ordinary clients and the limits; 0 gives the tightest limits that --untouched allows")
		logFlags(set, &c.Logs)
		set.StringVar(&c.HTML, "html", "", "`path` of a page to write, with plots of the clients' peaks and the limits")
		set.BoolVar(&c.HideKeys, "hide-keys", false, hideKeysUsage+", agents or paths")
		set.IntVar(&c.Top, "top", 5, "`number` of the busiest and of the denied clients to list")
		set.StringVar(&c.Name, "name", "per-client", "`name` of the policy")
		set.StringVar(&c.Domain, "domain", "", "`domain` of the policy (default: NAMESPACE.NAME)")
		set.StringVar(&c.Target, "target", "", "`target` of the policy: httproute/NAME, httproute/NAME/RULE, grpcroute/NAME or gateway/NAME")
		set.IntVar(&c.MaxClients, "max-clients", plugin.DefaultReplayClients, "`number` of clients to keep in memory; a log with more is an error")
		return func(args []string) (_ plugin.Command, err error) {
			c.Logs.Paths = args
			switch {
			case len(c.Key) == 0:
				return nil, errors.New("say what identifies a client: add a --key, such as --key 'source.address.network(64)'")
			case c.Domain != "" && c.Target != "":
				return nil, errors.New("a policy has a --domain or a --target: remove one")
			case c.Top < 1:
				return nil, fmt.Errorf("--top %d: write at least 1", c.Top)
			}
			if c.Untouched, err = parsePercent("--untouched", *untouched); err != nil || c.Untouched == 0 {
				return nil, fmt.Errorf("--untouched %q: write a percentage above 0%% and up to 100%%, such as 99.9%%", *untouched)
			}
			return c, checkMaxClients(c.MaxClients)
		}
	},
}
