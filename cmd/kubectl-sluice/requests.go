package main

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var requestsCommand = command{
	name:    "requests",
	summary: "show the latest requests, as the enforcers understood them",
	usage: `Shows the latest requests as the enforcers of a pool understood them, newest last.
Use it when a limit never applies: the proxy may use another domain, or may not report the
path or the client. Busy enforcers show a sample, which always includes some denied requests
and some with unknown domains.

Values that may identify a client are replaced by hashes: "#" and the first 8 digits of the
value's SHA-256. This prints the hash of the client alice:
  printf %s alice | sha256sum | cut -c1-8
Claims and bodies are never shown, and all cookies of a request have one hash.

Usage:
  kubectl sluice requests [DOMAIN] [flags]
  kubectl sluice requests gateway/NAME | httproute/NAME[/RULE] | grpcroute/NAME[/RULE] [flags]

Examples:
  kubectl sluice requests
  kubectl sluice requests storefront --limit 50
  kubectl sluice requests httproute/cart -n shop
  kubectl sluice requests storefront -o json      with the headers of each request
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var r plugin.Requests
		set.StringVar(&r.Domain, "domain", "", "`domain` of the requests, if its name looks like a Gateway or a route")
		set.IntVar(&r.Limit, "limit", 20, "highest `number` of requests to show")
		return func(args []string) (plugin.Command, error) {
			switch name := strings.Join(args, ""); {
			case name != "" && r.Domain != "":
				return r, errors.New("write either an argument or --domain")
			case plugin.IsTarget(name):
				r.Target = name
			case name != "":
				r.Domain = name
			}
			return r, atMost(args, 1, "DOMAIN")
		}
	},
}
