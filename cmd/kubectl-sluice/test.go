package main

import (
	"errors"
	"fmt"
	"regexp"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/plugin"
)

var testCommand = command{
	name: "test", offline: true, namespace: fileNamespaceUsage,
	summary:  "check that policies give the expected answers to requests",
	complete: completeFiles,
	usage: `Runs the requests in test files through the engine of one enforcer, in virtual time, and compares
the answers with the expected ones. It needs no cluster. A PATH is a test file, or a folder to
search for *_test.yaml. The exit code is 1 if a test fails, or if there is none.

A test file looks like this. A step without a request repeats the previous one.

  policies: [../login.yaml]
  tests:
  - name: the sixth login gets 429
    steps:
    - request: {method: POST, path: /login}
      repeat: 5
      expect: {status: 200}
    - expect: {status: 429}

Usage:
  kubectl sluice test PATH... [flags]

Examples:
  kubectl sluice test --strict policies/
  kubectl sluice test policies/tests/login_test.yaml -v --run sixth
  kustomize build overlays/prod | kubectl sluice test --strict -f - tests/
`,
	read: func(set *pflag.FlagSet) func([]string) (plugin.Command, error) {
		var c plugin.Test
		set.StringArrayVarP(&c.Files, "filename", "f", nil, "`path` of a file or folder with policies to use instead of those that the tests name, or - for standard input; repeat it for several")
		set.BoolVarP(&c.Recursive, "recursive", "R", false, recursiveUsage)
		set.BoolVarP(&c.Verbose, "verbose", "v", false, "also list the tests that pass")
		set.BoolVar(&c.Strict, "strict", false, "fail a test with a warning: a step that reaches no limit or has an empty key, and does not expect that")
		pattern := set.StringP("run", "r", "", "run only the tests whose names match this `regexp`")
		return func(args []string) (_ plugin.Command, err error) {
			c.Paths = args
			if len(args) == 0 {
				return nil, errors.New("name a test file or a folder, such as . for the current one")
			}
			if c.Run, err = regexp.Compile(*pattern); err != nil {
				return nil, fmt.Errorf("--run: %w", err)
			}
			return c, nil
		}
	},
}
