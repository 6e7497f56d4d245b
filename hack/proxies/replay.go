package main

import (
	"bytes"
	_ "embed"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/sluice-dev/sluice/internal/replay"
	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/internal/source/files"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

//go:embed replay-limits.yaml
var replayLimits []byte

// replayName selects this check in --only.
const replayName = "replay"

// The log has the time at which nginx got a request, and the enforcer decides a little later. If a token arrives in between,
// two decisions differ. Requests are sent one after another, so that happens at most once for each new window or token. These
// are three per second, far fewer than 1 % of the requests. A slow machine sends for longer, to reach minTraffic.
const (
	trafficTime  = 4 * time.Second
	trafficPause = time.Millisecond
	minTraffic   = 2000 // requests

	minAgreement = 0.99
	minShare     = 0.1 // of both admitted and denied requests
)

// replayLogFormat is that of docs/replay.md.
const replayLogFormat = `log_format timed '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent ` +
	`"$http_referer" "$http_user_agent" "$http_x_forwarded_for" msec=$msec request_time=$request_time host=$host http_x_tenant="$http_x_tenant"';`

// checkReplay sends requests through nginx to one enforcer, and compares each status in the log with the decision of a
// replay. It does nothing without nginx, or if --only leaves it out.
func (s *stage) checkReplay() error {
	path, err := s.programOf(replayName, "nginx")
	if path == "" {
		return err
	}
	policies, log := filepath.Join(s.Dir, "replay-limits.yaml"), filepath.Join(s.Dir, "replay.log")
	if err := os.WriteFile(policies, replayLimits, 0o644); err != nil {
		return err
	}
	pool, err := s.StartPool(program.PoolOptions{Name: "replayed", Size: 1, Binary: filepath.Join(s.opts.bin, "enforcer"), Flags: []string{"--policies", policies}})
	if err != nil {
		return err
	}
	i, err := s.startWith("nginx", path, replayName, pool[0], func(site) []string {
		return []string{
			"upstream app {", replayLogFormat + " upstream app {",
			"location @app {", "location @app { access_log " + log + " timed if=$arg_user;",
			"location @limited {", "location @limited { access_log " + log + " timed;",
			"timeout 100ms", "timeout 10s", "timeout 150ms", "timeout 10s", // a late answer would admit the request
		}
	})
	if err != nil {
		return err
	}
	sent, err := s.sendTraffic(i)
	if err != nil {
		return err
	}
	if err := s.Eventually("nginx to log all requests", func() error { return hasLines(log, sent) }); err != nil {
		return err
	}
	return s.compareReplay(policies, log)
}

// sendTraffic sends the requests of six clients in turn, and returns their number.
func (s *stage) sendTraffic(i *instance) (sent int, err error) {
	targets := []string{"/window?user=a", "/bucket?user=b", "/window?user=c", "/bucket?user=d", "/window?user=e", "/bucket?user=partner"}
	client := &http.Client{Transport: &http.Transport{}, Timeout: clientTimeout}
	pace := time.NewTicker(trafficPause)
	defer client.CloseIdleConnections()
	defer pace.Stop()
	for start := time.Now(); sent < minTraffic || time.Since(start) < trafficTime; sent++ {
		<-pace.C
		req, err := http.NewRequestWithContext(s.Context, http.MethodGet, "http://"+i.V4+targets[sent%len(targets)], nil)
		if err != nil {
			return sent, err
		}
		resp, err := client.Do(req)
		if err != nil {
			return sent, err
		}
		_, _ = io.Copy(io.Discard, resp.Body) // keeps the connection; the log has the result
		_ = resp.Body.Close()
	}
	return sent, nil
}

func hasLines(path string, want int) error {
	text, err := os.ReadFile(path)
	if got := bytes.Count(text, []byte("\n")); err == nil && got != want {
		return fmt.Errorf("%s has %d lines, not %d", path, got, want)
	}
	return err
}

// compareReplay returns an error unless a replay denies the requests that have the status 429 in the log.
func (s *stage) compareReplay(policies, path string) error {
	snapshot, err := files.Load(s.Context, policies)
	if err != nil {
		return err
	}
	log, err := accesslog.Open([]string{path}, accesslog.Options{})
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // it was only read
	var same, limited float64
	result, err := replay.Run(s.Context, snapshot, log, replay.Options{Decided: func(e *accesslog.Entry, denied bool) {
		if e.Status == http.StatusTooManyRequests {
			limited++
		}
		if denied && e.Status == http.StatusTooManyRequests || !denied && e.Status == http.StatusOK {
			same++
		}
	}})
	if err != nil {
		return err
	}
	all := float64(result.Log.Lines)
	figures := fmt.Sprintf("nginx denied %.0f of %.0f requests, and a replay of its log decides %.0f alike (%.2f %%)", limited, all, same, 100*same/all)
	if same < minAgreement*all || min(limited, all-limited) < minShare*all {
		return fmt.Errorf("%s: want %v %% alike, and %v %% each admitted and denied; see %s", figures, 100*minAgreement, 100*minShare, path)
	}
	s.Say("%s", figures)
	return nil
}
