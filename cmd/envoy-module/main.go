// Command envoy-module brings the module for Envoy out of its image, in an init container.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"
	_ "golang.org/x/crypto/x509roots/fallback" // public CAs, for an image that has none

	"github.com/sluice-dev/sluice/internal/process/version"
)

const usage = `Copy libsluice.so, the module that runs an enforcer inside Envoy, into a folder.

Usage:
  envoy-module [flags] FOLDER

Example, as an init container beside Envoy, with a shared volume:
  envoy-module /modules

Flags:
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run returns the exit code: 2 for an invalid command line, 1 for any other error.
func run(args []string, stdout, stderr io.Writer) int {
	flags := pflag.NewFlagSet("envoy-module", pflag.ContinueOnError)
	flags.Usage = func() { fmt.Fprint(stdout, usage+flags.FlagUsages()) }
	from := flags.String("from", "/libsluice.so", "`path` of the module")
	printVersion := flags.Bool("version", false, "print the version")
	err := flags.Parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err == nil && *printVersion:
		fmt.Fprintln(stdout, version.Line("envoy-module"))
		return 0
	case err == nil && flags.NArg() != 1:
		err = errors.New("name one folder, such as /modules")
	}
	if err != nil {
		fmt.Fprintf(stderr, "envoy-module: %v\nenvoy-module --help lists the flags.\n", err)
		return 2
	}
	to := filepath.Join(flags.Arg(0), filepath.Base(*from))
	if err := replace(*from, to); err != nil {
		fmt.Fprintf(stderr, "envoy-module: copy the module: %v\n", err)
		return 1
	}
	fmt.Fprintln(stdout, "copied", to)
	return 0
}

// replace copies a file. An Envoy that uses the old one keeps it.
func replace(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // only read
	part, err := os.OpenFile(to+".part", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(part, source)
	if err := errors.Join(err, part.Close()); err != nil {
		return err
	}
	return os.Rename(to+".part", to)
}
