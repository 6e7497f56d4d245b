// Command docs writes docs/reference/flags.md and metrics.md, from the --help and the metrics
// of the programs, and the generated files of config/proxies. `make docs` runs it, and then crd-ref-docs, which writes api.md.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	folder = "docs/reference"

	// timeout is the time limit for all programs together. They take about a second.
	timeout = time.Minute
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := errors.Join(write(ctx, "flags.md", flagsPage), write(ctx, "metrics.md", metricsPage), writeProxies()); err != nil {
		fmt.Fprintln(os.Stderr, "docs:", err)
		os.Exit(1)
	}
}

// write writes one page.
func write(ctx context.Context, name string, page func(context.Context) (string, error)) error {
	text, err := page(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644)
}

// table returns a table in Markdown.
func table(header []string, rows [][]string) string {
	var b strings.Builder
	line := func(cells []string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	line(header)
	b.WriteString(strings.Repeat("|---", len(header)) + "|\n")
	for _, row := range rows {
		line(row)
	}
	return b.String()
}

// text makes plain text safe inside a table of Markdown.
func text(s string) string {
	return strings.NewReplacer("|", `\|`, "*", `\*`, "<", "&lt;").Replace(s)
}
