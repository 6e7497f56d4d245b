// Command kubectl-sluice is the kubectl plugin of Sluice. It shows what the enforcers do, and
// why.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/pflag"
	"golang.org/x/term"

	"github.com/sluice-dev/sluice/internal/version"
	"github.com/sluice-dev/sluice/plugin"
)

func main() {
	o := plugin.Options{Out: os.Stdout, Err: os.Stderr, Terminal: term.IsTerminal(int(os.Stdout.Fd()))}
	os.Exit(run(context.Background(), os.Args[1:], o, os.Stderr))
}

// run runs one command and returns the exit code: 2 for an invalid command line, 1 for any other
// error.
func run(ctx context.Context, args []string, o plugin.Options, stderr io.Writer) int {
	c, err := parse(args, &o)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "kubectl sluice: %v\n", err)
		return 2
	case c == nil:
		fmt.Fprintln(o.Out, version.Line("kubectl-sluice"))
		return 0
	}
	if _, isImport := c.(plugin.Import); !isImport { // an import has nothing to clean up, so a signal ends it at once
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
	}
	if err := plugin.Run(ctx, o, c); err != nil && (ctx.Err() == nil || mustFinish(c)) {
		fmt.Fprintf(stderr, "kubectl sluice: %v\n", err)
		return 1
	}
	return 0
}
