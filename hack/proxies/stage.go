package main

import (
	"context"
	"os"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// stage is one run, with the application behind the proxies.
type stage struct {
	*program.Stage
	opts options
	app  *application
}

func newStage(ctx context.Context, opts options) (*stage, error) {
	base, err := program.NewStage(ctx, opts.bin, "proxies", os.Stdout)
	if err != nil {
		return nil, err
	}
	app, err := startApplication()
	return &stage{base, opts, app}, err
}

// close stops everything that the stage started.
func (s *stage) close() {
	s.Close()
	s.app.close()
}
