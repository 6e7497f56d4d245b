package main

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var diffCommand = command{
	name: "diff", offline: true, namespace: fileNamespaceUsage,
	summary: "list the changes in files that reset counts or remove a limit",
	usage: `Compares two versions of your policies and pools. It lists the changes that reset counts or
remove a limit, and says what to write instead. It needs no cluster.

The exit code is 1 if a new policy is invalid, or if a version is empty. With --strict, it is 3
if a change is listed.

Usage:
  kubectl sluice diff --old PATH -f PATH [flags]

Examples:
  kubectl sluice diff -R --old ../main/policies/ -f policies/
  kustomize build overlays/prod | kubectl sluice diff --strict --old old.yaml -f -
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Diff
		set.StringArrayVar(&c.Old, "old", nil, "`path` of a file or folder with the old version, or - for standard input; repeat it for several")
		set.StringArrayVarP(&c.New, "filename", "f", nil, "`path` of a file or folder with the new version, or - for standard input; repeat it for several")
		set.BoolVarP(&c.Recursive, "recursive", "R", false, recursiveUsage)
		set.BoolVar(&c.Strict, "strict", false, "fail if a change is listed, or a subfolder is skipped")
		return func(args []string) (plugin.Command, error) {
			if len(c.Old) == 0 || len(c.New) == 0 {
				return nil, errors.New("name both versions: write --old PATH -f PATH")
			}
			return c, atMost(args, 0, "flags, such as -f PATH")
		}
	},
}
