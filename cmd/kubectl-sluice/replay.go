package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var replayCommand = command{
	name: "replay", offline: true, namespace: fileNamespaceUsage,
	summary:  "show what policies would deny of the requests in an access log",
	complete: completeFiles,
	usage: `Runs the requests of access logs through the engine of an enforcer. It prints what each limit
would deny, and for which clients. It needs no cluster. A LOG may be compressed with gzip;
- is standard input.

With --max-denied, the exit code is 3 if more requests would be denied, also in mode Shadow.
It is 4 if the log lacks what a limit needs.

Usage:
  kubectl sluice replay -f POLICY LOG... [flags]

Examples:
  kubectl sluice replay -f policy.yaml access.log access.log.1.gz
  kubectl logs -n ingress-nginx deploy/ingress-nginx-controller | kubectl sluice replay -f policy.yaml -
  kubectl sluice replay -f policy.yaml access.log --max-denied 1% --html replay.html --hide-keys
  kubectl sluice replay -f policy.yaml export.csv --field time=@timestamp --field client=source.ip
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Replay
		set.StringArrayVarP(&c.Files, "filename", "f", nil, "`path` of a file or folder with policies, or - for standard input; repeat it for several")
		set.BoolVarP(&c.Recursive, "recursive", "R", false, recursiveUsage)
		set.StringArrayVar(&c.Tables, "table", nil, tableUsage)
		logFlags(set, &c.Logs)
		set.StringVar(&c.HTML, "html", "", "`path` of a page to write, with plots over time; - is standard output")
		maxDenied := set.String("max-denied", "", "fail if more than this `percentage` of all requests would be denied, such as 1%")
		set.BoolVar(&c.HideKeys, "hide-keys", false, hideKeysUsage)
		set.IntVar(&c.Top, "top", plugin.DefaultReplayTop, "`number` of clients to list for each limit")
		set.StringVar(&c.Domain, "domain", "", "apply the policies of this `domain` to all requests, if the files have several")
		set.StringVar(&c.FrontEnd, "front-end", "", "refuse the requests that the front end with this `name` would: "+strings.Join(plugin.FrontEnds(), ", "))
		set.StringVar(&c.Gateway, "gateway", "", "apply the policies with targetRefs, as the Gateway `namespace/name` would")
		set.StringSliceVar(&c.Skip, "skip", nil, "`limit` to leave out, as LIMIT or POLICY/LIMIT; repeat it for several")
		set.IntVar(&c.MaxClients, "max-clients", plugin.DefaultReplayClients, "`number` of clients to keep in memory, for all limits together")
		return func(args []string) (plugin.Command, error) {
			c.Logs.Paths = args
			if set.Changed("max-denied") {
				percent, err := parsePercent("--max-denied", *maxDenied)
				if err != nil {
					return nil, err
				}
				c.MaxDenied = &percent
			}
			return c, checkReplay(&c)
		}
	},
}

const hideKeysUsage = "show numbers in place of the keys of clients, and no lines of the log"

// The bounds of --max-clients. The engine needs the lower one, and the upper one takes tens of gigabytes.
const minClients, maxClients = 1000, 100_000_000

func checkReplay(c *plugin.Replay) error {
	switch {
	case len(c.Files) == 0:
		return errors.New("name the policies to replay: add -f FILE")
	case slices.Contains(c.Files, "-") && (len(c.Logs.Paths) == 0 || slices.Contains(c.Logs.Paths, "-")):
		return errors.New("-f -: the policies and the log cannot both come from standard input: name a file for one of them")
	case c.Domain != "" && c.Gateway != "":
		return errors.New("--domain and --gateway both select policies: remove one")
	case c.Gateway != "" && strings.Count(c.Gateway, "/") != 1:
		return fmt.Errorf("--gateway %s: write NAMESPACE/NAME", c.Gateway)
	case c.Top < 1:
		return fmt.Errorf("--top %d: write at least 1", c.Top)
	}
	return checkMaxClients(c.MaxClients)
}

func checkMaxClients(n int) error {
	if n < minClients || n > maxClients {
		return fmt.Errorf("--max-clients %d: write a number from %d to %d", n, minClients, maxClients)
	}
	return nil
}

// logFlags declares the flags of a command that reads access logs.
func logFlags(set *pflag.FlagSet, logs *plugin.Logs) {
	set.StringVar(&logs.Format, "format", "", "`format` of the logs: "+strings.Join(plugin.LogFormats(), ", ")+" (default: detected)")
	set.StringArrayVar(&logs.Fields, "field", nil, "`value=field` to read from other JSON or CSV, such as client=ClientIP; repeat it for "+plugin.LogFieldValues)
	set.IntVar(&logs.TrustedHops, "trusted-hops", 0, "`number` of proxies in front of the one that wrote the logs; above 0, source.address comes from X-Forwarded-For")
}

// parsePercent returns 1.5 for "1.5%". The sign is required, because 0.01 could mean 1% too.
func parsePercent(flag, text string) (float64, error) {
	number, hasSign := strings.CutSuffix(text, "%")
	percent, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err == nil && percent >= 0 && percent <= 100 && (hasSign || percent == 0) {
		return percent, nil
	}
	return 0, fmt.Errorf("%s %q: write a percentage from 0%% to 100%%, such as 0.5%%", flag, text)
}
