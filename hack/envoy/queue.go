package main

import (
	"context"
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// checkQueue sends more requests at once than there are slots. All must be served, in turn.
func (g *guests) checkQueue() error {
	const requests = 12
	g.app.highest.Store(0)
	var sending errgroup.Group
	for i := range requests {
		sending.Go(func() error {
			status, err := g.ask(i%len(g.envoys), "/queued", "queue")
			if err == nil && status != http.StatusOK {
				err = fmt.Errorf("request %d gets %d", i+1, status)
			}
			return err
		})
	}
	if err := sending.Wait(); err != nil {
		return err
	}
	if highest := g.app.highest.Load(); highest > 2 {
		return fmt.Errorf("%d requests run at the same time", highest)
	}
	return nil
}

// checkLeaving checks that a client that leaves frees its place, long before its wait would end.
func (g *guests) checkLeaving() error {
	ctx, leave := context.WithCancel(g.Context)
	defer leave()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+g.envoys[0].traffic+"/endless", http.NoBody)
	if err != nil {
		return err
	}
	first, err := http.DefaultClient.Do(req.WithContext(g.Context))
	if err != nil {
		return err
	}
	defer first.Body.Close()
	go func() { // the metrics show what happens to it
		if resp, err := http.DefaultClient.Do(req); err == nil {
			_ = resp.Body.Close()
		}
	}()
	module := program.Pool{{Program: g.envoys[0].Program, Admin: g.envoys[0].metrics}}
	if err := g.AwaitWaiting(module, 1); err != nil {
		return err
	}
	leave()
	return g.AwaitWaiting(module, 0)
}
