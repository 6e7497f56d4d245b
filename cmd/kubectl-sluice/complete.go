package main

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

// completionProgram is the program that kubectl runs to complete a command line of the plugin.
const completionProgram = "kubectl_complete-sluice"

// lookupTimeout is how long the shell may wait for names. Tests raise it, so that a busy machine cannot fail them.
var lookupTimeout = 2 * time.Second

// plainName matches the names that are safe to offer. They come from a server, and shells may expand special characters.
var plainName = regexp.MustCompile(`^\w[\w.-]*$`)

// arguments returns the command line without the program. For completionProgram, it is a request for completions.
func arguments(argv []string) []string {
	if strings.HasPrefix(filepath.Base(argv[0]), completionProgram) {
		return append([]string{cobra.ShellCompRequestCmd}, argv[1:]...)
	}
	return argv[1:]
}

func asksForCompletions(args []string) bool {
	return len(args) > 0 && args[0] == cobra.ShellCompRequestCmd
}

// detachFromTerminal keeps cobra, client-go and credential plugins from printing errors or prompts while the user types.
// They use os.Stdin and os.Stderr directly.
func detachFromTerminal() {
	if null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0); err == nil {
		os.Stdin = null
		os.Stderr = null
	}
}

// unquoteUsages removes pflag's backquotes from the help of all flags, because cobra passes that help to the shell.
func unquoteUsages(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { _, f.Usage = pflag.UnquoteUsage(f) })
	}
}

// lookup returns the names of limits, by the name of their policy.
type lookup func() map[string][]string

// completer returns the candidates for the argument after args.
type completer func(args []string, limits lookup) ([]string, cobra.ShellCompDirective)

// addCompletions tells cobra how to complete the arguments of a command and the values of its flags.
func (c *command) addCompletions(cmd *cobra.Command, o *plugin.Options) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		// Registering fails only for an unknown flag, or the second time.
		switch value, _ := pflag.UnquoteUsage(f); {
		case f.Name == "output":
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions([]string{"json"}, cobra.ShellCompDirectiveNoFileComp))
		case value == "path" && f.Name != "path": // --path is that of a request
			_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault))
		}
	})
	if c.complete == nil {
		return
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		names, directive := c.complete(args, func() map[string][]string {
			if cmd.Flags().Changed("filename") { // the command will not use the cluster
				return nil
			}
			return lookUpInTime(cmd.Context(), *o, plugin.LimitNames)
		})
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) || !plainName.MatchString(name) })
		slices.Sort(names)
		return slices.Compact(names), directive
	}
}

// lookUpInTime returns what find returns within lookupTimeout. A deadline is not enough, because credential plugins ignore it.
func lookUpInTime(ctx context.Context, o plugin.Options, find func(context.Context, plugin.Options) (map[string][]string, error)) map[string][]string {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	found := make(chan map[string][]string, 1)
	go func() {
		names, _ := find(ctx, o) // the command reports the error when the user runs it
		found <- names
	}()
	select {
	case names := <-found:
		return names
	case <-ctx.Done():
		return nil
	}
}

func completeFiles([]string, lookup) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveDefault
}

func completePolicy(args []string, limits lookup) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		names = slices.Collect(maps.Keys(limits()))
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeKeys completes [reset] POLICY LIMIT.
func completeKeys(args []string, limits lookup) (names []string, _ cobra.ShellCompDirective) {
	switch {
	case len(args) == 0:
		names = slices.AppendSeq([]string{"reset"}, maps.Keys(limits()))
	case len(args) == 1 && args[0] == "reset": // which may also be the name of a policy
		all := limits()
		names = slices.AppendSeq(all["reset"], maps.Keys(all))
	case len(args) == 1, len(args) == 2 && args[0] == "reset":
		names = limits()[args[len(args)-1]]
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

// completeTable completes load NAME FILE.
func completeTable(args []string, _ lookup) ([]string, cobra.ShellCompDirective) {
	switch len(args) {
	case 0:
		return []string{"load"}, cobra.ShellCompDirectiveNoFileComp
	case 2:
		return nil, cobra.ShellCompDirectiveDefault
	}
	return nil, cobra.ShellCompDirectiveNoFileComp
}
