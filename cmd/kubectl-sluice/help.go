package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

const usage = `Check, troubleshoot and manage the rate limits of Sluice. Commands that need a cluster
go through its API server, with your own permissions.

Usage:
  kubectl sluice [-n NAMESPACE] [--context NAME] COMMAND [flags]
%s
Is this policy valid?
  kubectl sluice explain -f policy.yaml --strict

Which limits apply to a POST of the client alice, and would it be admitted?
  kubectl sluice explain storefront -n shop -X POST --path /api/orders -H 'X-Api-Key: alice'
  kubectl sluice try storefront -n shop -X POST --path /api/orders -H 'X-Api-Key: alice'

Run kubectl sluice COMMAND --help for more.
`

// writeHelp writes the help of a command, or the list of all commands if it has none.
func writeHelp(cmd *cobra.Command, _ []string) {
	if cmd.Long != "" {
		fmt.Fprint(cmd.OutOrStdout(), cmd.Long+"\nFlags:\n"+cmd.Flags().FlagUsagesWrapped(110))
		return
	}
	var list strings.Builder
	for _, g := range append(groups(), group{"Other commands", []command{versionCommand}}) {
		fmt.Fprintf(&list, "\n%s:\n", g.title)
		for _, c := range g.commands {
			fmt.Fprintf(&list, "  %-10s %s\n", c.name, c.summary)
		}
	}
	fmt.Fprintf(cmd.OutOrStdout(), usage, &list)
}

// helpFlag is --help. Unlike cobra's own flag, it asks for help whatever its value is, so a command line with it never
// runs the command.
type helpFlag bool

// Set implements pflag.Value.
func (h *helpFlag) Set(string) error {
	*h = true
	return nil
}

// String implements pflag.Value.
func (h *helpFlag) String() string { return fmt.Sprint(bool(*h)) }

// Type implements pflag.Value.
func (*helpFlag) Type() string { return "bool" }

func addHelpFlag(cmd *cobra.Command) {
	flag := cmd.Flags().VarPF(new(helpFlag), "help", "h", "")
	flag.NoOptDefVal = "true"
	flag.Hidden = true
}
