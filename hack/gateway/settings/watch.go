package main

import (
	"net/http"
	"time"
)

// watchInterval is the time between two requests during a change.
const watchInterval = 20 * time.Millisecond

// watch is a client at its limit, which asks at all hostnames that are served both before and after a change.
type watch struct {
	client  string
	targets []watched
	stopped chan struct{}
	result  chan escapes
}

type watched struct {
	gateway  gateway
	endpoint endpoint
}

func (j *judge) startWatch(before, after layout) *watch {
	w := &watch{client: j.unique("client"), stopped: make(chan struct{}), result: make(chan escapes)}
	for i, g := range before.served() {
		if !g.connected {
			continue
		}
		endpoints := j.endpoints(before, g)
		for range probeLimit {
			probe(g, endpoints[0], w.client)
		}
		for _, e := range endpoints {
			if after.gateways[i].serves(e.listener.hostname) {
				w.targets = append(w.targets, watched{g, e})
			}
		}
	}
	go w.ask()
	return w
}

func (w *watch) ask() {
	var seen escapes
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	for {
		select {
		case <-w.stopped:
			w.result <- seen
			return
		case <-ticker.C:
		}
		next := w.targets[seen.Sent%len(w.targets)]
		seen.Sent++
		switch probe(next.gateway, next.endpoint, w.client) {
		case http.StatusOK:
			seen.Escaped++
		case http.StatusTooManyRequests:
		default:
			seen.Errors++
		}
	}
}

func (w *watch) stop() escapes {
	close(w.stopped)
	return <-w.result
}
