// Package sidecar notices when the enforcer's Istio sidecar denies calls. Such calls never reach the enforcer, and a proxy takes
// the denial for an outage and may fail open. So only the sidecar's counters show it.
package sidecar

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	interval = 5 * time.Second

	// warningPolls is how many polls a warning lasts, so that occasional denials do not turn it on and off.
	warningPolls = 12

	// Istio keeps the counters with this suffix, whatever statistics a mesh selects.
	deniedSuffix = "rbac.denied"
)

// Warning describes a sidecar that denies calls.
const Warning = "the enforcer's Istio sidecar denies calls, so requests may fail or pass unchecked: let your AuthorizationPolicies allow all proxies"

// Watcher polls the counters of a sidecar.
type Watcher struct {
	Admin string // the address of the sidecar's admin port, or "" if there is no sidecar
	Log   *slog.Logger

	denied    uint64       // at the last poll
	known     bool         // a poll has succeeded; earlier denials may be old
	failing   bool         // the last poll failed
	pollsLeft atomic.Int32 // of the warning
}

// Denies reports whether the sidecar has denied a call in the last minute. A nil Watcher reports false.
func (w *Watcher) Denies() bool { return w != nil && w.pollsLeft.Load() > 0 }

// Run polls until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	if w.Admin == "" {
		return
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: interval} // ignores HTTP_PROXY
	polls := time.NewTicker(interval)
	defer polls.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-polls.C:
			w.poll(ctx, client)
		}
	}
}

func (w *Watcher) poll(ctx context.Context, client *http.Client) {
	denied, err := w.read(ctx, client)
	if err != nil {
		if !w.failing && ctx.Err() == nil {
			w.Log.Warn("cannot tell whether the Istio sidecar denies calls", "error", err)
		}
		denied = w.denied
	}
	w.failing = err != nil
	switch {
	case w.known && denied > 0 && denied != w.denied: // a restart of the sidecar lowers the count
		if w.pollsLeft.Swap(warningPolls) == 0 {
			w.Log.Warn(Warning)
		}
	case w.Denies():
		w.pollsLeft.Add(-1)
	}
	w.denied = denied
	w.known = w.known || err == nil
}

// read returns the number of calls and connections that the sidecar has denied since its start.
func (w *Watcher) read(ctx context.Context, client *http.Client) (denied uint64, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+w.Admin+"/stats?usedonly&filter="+deniedSuffix, http.NoBody)
	if err != nil {
		return 0, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, errors.New(resp.Status)
	}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		_, value, _ := strings.Cut(lines.Text(), deniedSuffix+": ")
		if n, err := strconv.ParseUint(value, 10, 64); err == nil {
			denied += n
		}
	}
	return denied, lines.Err()
}
