package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

const usage = `Shows what the enforcers of Sluice do, and why. It calls them through the API server,
with your own permissions.

Usage:
  kubectl sluice COMMAND [flags]

Commands:
  explain    show which limits apply to a request, and why
  try        show how enforcers would answer a request, without charging it
  why        show which limits denied a client, from the logs of the enforcers
  top        show how much each limit admits and denies
  shares     show how clients share a capacity
  keys       show how much a client has left of a limit, or reset it
  requests   show the latest requests, as the enforcers understood them
  members    show the enforcers of a pool, also those inside Envoy
  stored     show what the enforcers of a pool have stored
  console    open the page with the figures of a pool
  backup     write the usage of long limits and budgets to a file
  restore    merge such a file into a pool
  table      load the rows of a table from a file into the database of a pool
  suggest    print a policy whose limits fit the clients in an access log
  replay     show what policies would deny of the requests in an access log
  test       check that policies give the expected answers to requests
  diff       list the changes in files that reset counts or remove a limit
  import     translate the limits of other products into policies
  compare    count different answers of envoyproxy/ratelimit and an enforcer
  blockers   list the objects that block a rollback
  version    print the version

Which limits apply to a POST of the client alice, and would it be admitted?
  kubectl sluice explain storefront -n shop -X POST --path /api/orders -H 'X-Api-Key: alice'
  kubectl sluice try storefront -n shop -X POST --path /api/orders -H 'X-Api-Key: alice'

Run kubectl sluice COMMAND --help for more.
`

// command is one command of the plugin. Usage is the text of its --help, above the flags. Read
// declares its flags, and returns a function that creates the plugin.Command from the remaining
// arguments. Namespace is the help of --namespace, if it differs from that of other commands.
// An offline command needs no cluster, and has --namespace only with such a help.
type command struct {
	name, usage, namespace string
	offline                bool
	read                   func(set *pflag.FlagSet) func(args []string) (plugin.Command, error)
}

// commands returns all commands, in the order of the help.
func commands() []command {
	return []command{
		explainCommand, tryCommand, whyCommand, topCommand, sharesCommand, keysCommand, requestsCommand, membersCommand, storedCommand,
		consoleCommand, backupCommand, restoreCommand, tableCommand, suggestCommand, replayCommand, testCommand, diffCommand, importCommand,
		compareCommand, blockersCommand,
	}
}

// parse reads the command line into o, and returns the command, or nil for the version. For
// --help, it writes the help to o.Out and returns pflag.ErrHelp.
func parse(args []string, o *plugin.Options) (plugin.Command, error) {
	if len(args) == 0 || args[0] == "help" || args[0] == "-h" || args[0] == "--help" {
		fmt.Fprint(o.Out, usage)
		return nil, pflag.ErrHelp
	}
	if args[0] == "version" || args[0] == "--version" {
		return nil, nil
	}
	i := slices.IndexFunc(commands(), func(c command) bool { return c.name == args[0] })
	if i < 0 {
		return nil, fmt.Errorf("unknown command %q: kubectl sluice --help lists the commands", args[0])
	}
	c := commands()[i]
	set := pflag.NewFlagSet(c.name, pflag.ContinueOnError)
	set.SortFlags = false
	set.Usage = func() { fmt.Fprint(o.Out, c.usage+"\nFlags:\n"+set.FlagUsagesWrapped(110)) }
	command := c.read(set)
	c.common(set, o)
	err := set.Parse(args[1:])
	if errors.Is(err, pflag.ErrHelp) {
		return nil, err
	}
	if err != nil && mayHavePassword.MatchString(err.Error()) {
		err = errors.New("a flag is misspelled, and is not shown because it may contain a password")
	}
	var made plugin.Command
	if err == nil {
		made, err = command(set.Args())
	}
	if top, ok := made.(plugin.Top); ok && !o.Terminal && !set.Changed("once") {
		top.Once = true // a script waits for the end
		made = top
	}
	if err != nil {
		return nil, fmt.Errorf("%w\nkubectl sluice %s --help has an example", err, c.name)
	}
	return made, nil
}

// common declares the flags that commands share.
func (c *command) common(set *pflag.FlagSet, o *plugin.Options) {
	if !c.offline || c.namespace != "" {
		set.StringVarP(&o.Namespace, "namespace", "n", "", cmp.Or(c.namespace, "`namespace` of the policies (default: that of the kubeconfig's context)"))
	}
	set.StringVarP(&o.Output, "output", "o", "", "output `format`: json, for programs (default: text)")
	if c.offline {
		return
	}
	set.StringVar(&o.Pool, "pool", "default", "`name` of the EnforcerPool, if no policy selects it")
	set.StringVar(&o.PoolNamespace, "pool-namespace", plugin.DefaultPoolNamespace, "`namespace` of the operator and its EnforcerPools")
	set.StringSliceVar(&o.Enforcers, "enforcer", nil, "`URL` of an enforcer's admin port, such as http://127.0.0.1:9090, to call instead of the enforcers of a cluster; repeat it for several enforcers")
	set.StringVar(&o.CertificateAuthority, "certificate-authority", "", "`path` of a PEM file with the authority that signed the certificate of --enforcer")
	set.StringVar(&o.TLSServerName, "tls-server-name", "", "`name` in the certificate of --enforcer, such as sluice.sluice-system.svc (default: the host of the URL)")
	set.StringVar(&o.Kubeconfig, "kubeconfig", "", "`path` of a kubeconfig (default: $KUBECONFIG or ~/.kube/config)")
	set.StringVar(&o.Context, "context", "", "`name` of a context of the kubeconfig")
	set.StringVar(&o.As, "as", "", "`user` to impersonate")
	set.StringSliceVar(&o.AsGroups, "as-group", nil, "`groups` to impersonate")
}

// The help of -R and -n, for commands that read policies from files.
const (
	recursiveUsage     = "also read the policies in subfolders"
	fileNamespaceUsage = "`namespace` for policies that have none (default: default)"
)

// atMost returns an error if there are more than n arguments.
func atMost(args []string, n int, names string) error {
	if len(args) <= n {
		return nil
	}
	return fmt.Errorf("unexpected argument %q: write only %s", strings.Join(args[n:], " "), names)
}
