package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/internal/process/version"
	"github.com/sluice-dev/sluice/plugin"
)

// command is one command of the plugin.
type command struct {
	name      string
	summary   string    // its line in the list of commands
	usage     string    // the text of its --help, above the flags
	namespace string    // the help of --namespace, if it differs from that of other commands
	offline   bool      // it needs no cluster, and has --namespace only if namespace is set
	complete  completer // nil if there are no arguments to offer

	// onlyReadsAPI means that it calls no enforcer, and so lacks the flags for that.
	onlyReadsAPI bool

	// usesContextNamespace means that it is offline, but takes its default namespace from the kubeconfig.
	usesContextNamespace bool

	// read declares the flags, and returns a function that creates the plugin.Command from the remaining arguments.
	read func(set *pflag.FlagSet) func(args []string) (plugin.Command, error)
}

var versionCommand = command{name: "version", summary: "print the version"}

// group is the commands for one task, which the help lists together.
type group struct {
	title    string
	commands []command
}

func groups() []group {
	return []group{
		{"Write and check policies", []command{explainCommand, testCommand, diffCommand, suggestCommand, replayCommand}},
		{"Monitor and troubleshoot", []command{topCommand, whyCommand, tryCommand, requestsCommand, sharesCommand, membersCommand, consoleCommand}},
		{"Manage usage and customer data", []command{keysCommand, tableCommand, storedCommand, backupCommand, restoreCommand}},
		{"Set up and migrate", []command{configCommand, importCommand, compareCommand, blockersCommand}},
	}
}

// commands returns the commands of package plugin, in the order of the help.
func commands() (all []command) {
	for _, g := range groups() {
		all = append(all, g.commands...)
	}
	return all
}

// parse reads the command line into o, and returns the command to run. It answers requests for help, the version and
// completions itself, and then returns nil.
func parse(ctx context.Context, args []string, o *plugin.Options) (chosen plugin.Command, err error) {
	root := newRoot(o.Out)
	for _, c := range commands() {
		root.AddCommand(c.build(*o, func(made plugin.Command, options plugin.Options) {
			chosen = made
			*o = options
		}))
	}
	args = moveCommandFirst(args)
	switch {
	case len(args) == 0 || args[0] == "-h" || args[0] == "--help":
		args = []string{"help"}
	case args[0] == "--version":
		args = []string{"version"}
	case asksForCompletions(args):
		unquoteUsages(root)
		args = append([]string{args[0]}, wordsToComplete(args[1:])...)
	default:
		if err := checkCommand(root, args[0]); err != nil {
			return nil, err
		}
	}
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w\nkubectl sluice %s --help has an example", err, cmd.Name())
	}
	return chosen, nil
}

// newRoot returns the root command with help and version, which both succeed with any arguments.
func newRoot(out io.Writer) *cobra.Command {
	root := &cobra.Command{
		Use:                        "kubectl-sluice",
		Args:                       cobra.ArbitraryArgs,
		SilenceUsage:               true,
		SuggestionsMinimumDistance: 2,
		CompletionOptions: cobra.CompletionOptions{
			DisableDefaultCmd:         true, // kubectl provides the scripts for shells
			DefaultShellCompDirective: new(cobra.ShellCompDirectiveNoFileComp),
		},
	}
	root.SetOut(out)
	root.SetErr(io.Discard) // run prints the errors
	root.SetHelpFunc(writeHelp)
	root.SetFlagErrorFunc(flagError)
	root.AddCommand(&cobra.Command{
		Use:                versionCommand.name,
		Short:              versionCommand.summary,
		DisableFlagParsing: true,
		Run:                func(*cobra.Command, []string) { fmt.Fprintln(out, version.Line("kubectl-sluice")) },
	})
	root.InitDefaultHelpCmd()
	help := subcommand(root, "help")
	help.Short = "show the help of a command"
	help.Long = ""
	help.DisableFlagParsing = true
	return root
}

// subcommand returns the command with a name, or nil.
func subcommand(root *cobra.Command, name string) *cobra.Command {
	all := root.Commands()
	if i := slices.IndexFunc(all, func(c *cobra.Command) bool { return c.Name() == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// checkCommand returns an error unless the first argument is a command. Cobra would search the later arguments, and guess
// which flags have values: for "--strict explain test", it would run test.
func checkCommand(root *cobra.Command, first string) error {
	if subcommand(root, first) != nil {
		return nil
	}
	if leadingFlagLength(first) > 0 {
		return errors.New("the command or the value of a flag is missing: write a line such as kubectl sluice -n shop top")
	}
	if strings.HasPrefix(first, "-") {
		return fmt.Errorf("the command must come first: write kubectl sluice COMMAND [flags]; only %s may precede it", strings.Join(leadingFlags, ", "))
	}
	advice := "kubectl sluice --help lists the commands"
	switch similar := root.SuggestionsFor(first); {
	case first == "reset", first == "unban":
		advice += "\nDid you mean keys reset?"
	case first == "validate", first == "lint":
		advice += "\nTo validate policies, run kubectl sluice explain -f FILE --strict."
	case first == "block", first == "ban", first == "pause":
		advice += "\nThat task needs only kubectl: see docs/runbook.md."
	case first != "" && len(similar) > 0:
		advice += "\nDid you mean " + strings.Join(similar, " or ") + "?"
	}
	return fmt.Errorf("unknown command %q: %s", first, advice)
}

// flagError ignores mistakes after --help, and keeps passwords out of the other errors.
func flagError(cmd *cobra.Command, err error) error {
	switch {
	case cmd.Flags().Changed("help"):
		return pflag.ErrHelp
	case mayHavePassword.MatchString(err.Error()):
		return errors.New("a flag is misspelled, and is not shown because it may contain a password")
	}
	return err
}

// build returns the command for cobra, which passes a valid command line to choose. Each command has its own copy of the
// options, because declaring a flag sets its default.
func (c *command) build(o plugin.Options, choose func(plugin.Command, plugin.Options)) *cobra.Command {
	cmd := &cobra.Command{Use: c.name, Short: c.summary, Long: c.usage}
	set := cmd.Flags()
	set.SortFlags = false
	create := c.read(set)
	c.common(set, &o)
	addHelpFlag(cmd)
	c.addCompletions(cmd, &o)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		made, err := create(args)
		if err != nil {
			return err
		}
		if top, ok := made.(plugin.Top); ok && !o.Terminal && !set.Changed("once") {
			top.Once = true // a script waits for the end
			made = top
		}
		choose(made, o)
		return nil
	}
	return cmd
}
