// Command local runs Sluice on this machine, on loopback addresses only. It uses a real Kubernetes API server.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/hack/local/launch"
)

const usage = `Run Sluice on this machine, on loopback only.

Usage:
  local run         start an API server, the manager and three enforcers, and print commands to try
  local demo        start the same, check its behaviour, print a table, and exit with 1 after a failure
  local scale       measure the time of a change with 1,000 policies, and the manager's memory with 10,000

Ctrl-C stops everything that was started.

Example:
  make build && go run ./hack/local run --base-port 8100

Flags:
`

// stage is one run of a command.
type stage struct{ *launch.Stage }

func main() {
	flags := pflag.NewFlagSet("local", pflag.ContinueOnError)
	opts := launch.Options{}
	opts.AddFlags(flags)
	flags.StringVar(&opts.Assets, "assets", os.Getenv("KUBEBUILDER_ASSETS"), "folder of etcd, kube-apiserver and kubectl (hack/kube/build.sh)")
	flags.Usage = func() { fmt.Fprint(os.Stderr, usage, flags.FlagUsages()) }

	switch err := flags.Parse(os.Args[1:]); {
	case errors.Is(err, pflag.ErrHelp):
		return
	case err != nil || flags.NArg() != 1:
		flags.Usage()
		os.Exit(2)
	}

	commands := map[string]func(*stage) error{"run": run, "demo": demo, "scale": scale}
	command, ok := commands[flags.Arg(0)]
	if !ok {
		fmt.Fprintf(os.Stderr, "local: no command %q: use run, demo or scale\n", flags.Arg(0))
		os.Exit(2)
	}

	launch.Main(flags.Arg(0), opts, func(s *launch.Stage) error { return command(&stage{s}) })
}
