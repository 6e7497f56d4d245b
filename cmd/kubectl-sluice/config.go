package main

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/plugin"
)

var configCommand = command{
	name:         "config",
	summary:      "print the configuration of a proxy",
	onlyReadsAPI: true,
	complete: func(args []string, limits lookup) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return proxyconfig.Names(), cobra.ShellCompDirectiveNoFileComp
		}
		return completePolicy(args[1:], limits)
	},
	usage: `Prints a complete file that makes a proxy ask Sluice. The policies of a domain give the wait
and what the proxy must send, and the flags describe your site. It fails if the proxy cannot
enforce a limit or a flag.

PROXY is one of ` + strings.Join(proxyconfig.Names(), ", ") + `. HAProxy and Traefik need a second
file, which --file prints.

Usage:
  kubectl sluice config PROXY POLICY [flags]           for the domain of a policy in the cluster
  kubectl sluice config PROXY --domain DOMAIN [flags]  for this domain
  kubectl sluice config PROXY -f PATH [flags]          for the policies in files

Examples:
  kubectl sluice config nginx storefront -n shop --app web:8000 --balancer 10.0.0.0/24
  kubectl sluice config nginx -f blog.yaml --app blog:8000 --host blog.example
  kubectl sluice config envoy -f config/cookbook/slow-routes.yaml --app web:8000 --fail-closed
  kubectl sluice config caddy -f policy.yaml --app 127.0.0.1:3000 --enforcers 127.0.0.1
  kubectl sluice config traefik -f policy.yaml --cors-origin https://shop.example
  kubectl sluice config haproxy -f policy.yaml --file haproxy.lua
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c proxyconfig.Command
		site := &c.Site
		set.StringVar(&site.App, "app", "", "`address` of your application, as HOST:PORT (default: app:8080)")
		set.Var((*listFlag)(&site.Enforcers), "enforcers", "`addresses` of the enforcers, separated by commas or white space; their port is 8080 for HTTP, or with Envoy 8081 for gRPC (default: the Service of the pool)")
		set.Var((*listFlag)(&site.Hosts), "host", "`names` of the site, for nginx and Caddy; the file then loads beside those of other sites")
		set.StringVar(&site.Listen, "listen", "", "`port` for clients, or IP:PORT (default: 80)")
		set.Var((*listFlag)(&site.Balancer), "balancer", "`networks` of the load balancers or the CDN in front of the proxy, separated by commas or white space; only they can name a client")
		set.StringVar(&site.BalancerHeader, "balancer-header", "", "`header` in which the balancer names the client (default: X-Forwarded-For)")
		set.IntVar(&site.BalancerHops, "balancer-hops", 0, "`number` of balancers that each request passes; only Traefik needs it (default: 1, if --balancer has one network)")
		set.Var((*listFlag)(&site.Origins), "cors-origin", "`origins` of the pages that may read a denial, separated by commas or white space; * allows all, but without cookies")
		set.BoolVar(&site.FailClosed, "fail-closed", false, "refuse requests while no enforcer answers; this is the default if an enforced limit has onUnreachable: Deny")
		set.BoolVar(&site.FailOpen, "fail-open", false, "let requests pass while no enforcer answers, even if a limit has onUnreachable: Deny")
		set.IntVar(&site.MaxConnections, "max-connections", 0, "highest `number` of requests that nginx or HAProxy sends to the application at once")
		set.StringVar(&c.File, "file", "", "`name` of the second file to print: haproxy.lua or traefik.yaml")
		set.StringVar(&c.Domain, "domain", "", "`domain` of the policies, instead of a policy's domain")
		files := set.StringArrayP("filename", "f", nil, "`path` of a YAML file with RateLimitPolicies, or of a folder of such files, to use instead of the cluster; - is standard input")
		set.BoolVarP(&c.Recursive, "recursive", "R", false, recursiveUsage)
		return func(args []string) (plugin.Command, error) {
			if len(args) == 0 {
				return nil, fmt.Errorf("write a proxy: %s", strings.Join(proxyconfig.Names(), ", "))
			}
			if len(*files) > 1 {
				return nil, errors.New("-f is repeated: name one folder with all policies of the site, and give them the same spec.domain")
			}
			c.Files = strings.Join(*files, "")
			c.Proxy = args[0]
			c.Policy = strings.Join(args[1:], "")
			if c.Policy != "" && c.Domain != "" {
				return nil, errors.New("a policy selects the domain already: remove --domain")
			}
			if set.Changed("balancer") && len(site.Balancer) == 0 { // as with an unset variable in a script
				return nil, errors.New("--balancer is empty: write its networks, or remove the flag")
			}
			if set.Changed("host") && len(site.Hosts) == 0 {
				return nil, errors.New("--host is empty: write the site's name, or remove the flag")
			}
			return plugin.Config{Command: c}, atMost(args, 2, "PROXY and POLICY")
		}
	},
}

// listFlag splits its values at commas and white space. The lists of pflag end at the first line break.
type listFlag []string

func (l *listFlag) Set(text string) error {
	isSeparator := func(r rune) bool { return r == ',' || r == '"' || r == '\uFEFF' || unicode.IsSpace(r) } // pflag allows quotes
	*l = append(*l, strings.FieldsFunc(text, isSeparator)...)
	return nil
}

func (l *listFlag) String() string { return strings.Join(*l, ",") }

func (*listFlag) Type() string { return "strings" }
