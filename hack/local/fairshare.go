package main

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/hack/local/launch"
	"github.com/sluice-dev/sluice/internal/testkit/stall"
)

// demoFairShare lets a greedy client meet a modest one at the capacity of a sample.
func demoFairShare(s *stage, w *product) error {
	const capacity, seconds = 200, 5
	if _, err := w.cluster.Kubectl("", "apply", "-f", "config/samples/fair-share.yaml"); err != nil {
		return err
	}
	if err := w.cluster.AwaitReady(launch.SampleNamespace, "search"); err != nil {
		return err
	}
	var (
		greedy, modest tally
		errs           [2]error
		clients        sync.WaitGroup
	)
	send := func(apiKey string, perSecond int) (tally, error) {
		all, err := traffic{domain: "search", apiKey: apiKey, perSecond: perSecond, length: seconds * time.Second, share: demoShare}.send(s.Context, w.pool)
		return sum(all), err
	}
	meter := stall.Start()
	clients.Go(func() { greedy, errs[0] = send("greedy", 3*capacity) })
	clients.Go(func() { modest, errs[1] = send("modest", capacity/5) })
	clients.Wait()
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	s.Say("two clients share %d/s for %d s: the modest one gets %d of %d requests, the greedy one %d of %d",
		capacity, seconds, modest.admitted, modest.total(), greedy.admitted, greedy.total())
	total := greedy.admitted + modest.admitted
	switch {
	case total > capacity*(seconds+2):
		return fmt.Errorf("%d requests are admitted, want about %d", total, capacity*seconds)
	case greedy.failed+modest.failed > 0:
		return meter.Judge(os.Stdout, fmt.Errorf("%d requests got no decision", greedy.failed+modest.failed))
	case modest.limited > 0 || total < capacity*seconds*9/10:
		return meter.Judge(os.Stdout, fmt.Errorf("want all requests of the modest client, and about %d together", capacity*seconds))
	}
	return nil
}
