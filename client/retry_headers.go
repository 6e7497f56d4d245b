package client

import (
	"net/http"
	"strconv"
	"time"

	"github.com/dunglas/httpsfv"
)

const (
	// longestWait replaces longer times, so that sums cannot overflow.
	longestWait = 365 * 24 * time.Hour

	// A reset from minUnixSeconds on is a Unix time, not a number of seconds. From minUnixMillis on, it is
	// in milliseconds. Both are in the year 2001.
	minUnixSeconds, minUnixMillis = 1e9, 1e12

	// gitHubWait is the time that GitHub's documentation demands after a denial that names none.
	gitHubWait = time.Minute
)

// waitOf returns how long the headers of an error ask to wait, or 0 if they do not say. Coarse means
// that they name a point in time in whole seconds.
func waitOf(resp *http.Response) (wait time.Duration, coarse bool) {
	h := resp.Header
	if wait := parseWait(h.Get("Retry-After-Ms"), time.Millisecond); wait > 0 {
		return wait, false
	}
	if wait := parseWait(h.Get("Retry-After"), time.Second); wait > 0 {
		return wait, false
	}
	if at, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		wait = waitUntil(at, h)
		return wait, wait > 0
	}
	if wait := waitOfRateLimit(h); wait > 0 {
		return wait, false
	}
	if wait, coarse := waitOfResets(resp); wait > 0 {
		return wait, coarse
	}
	if resp.StatusCode != http.StatusTooManyRequests {
		return 0, false
	}
	if h.Get("X-Github-Request-Id") != "" {
		return gitHubWait, false
	}
	// OpenAI also denies a request that needs more tokens than are left.
	wait, _ = parseReset(h.Get("X-Ratelimit-Reset-Tokens"), h)
	return wait, false
}

// waitOfRateLimit returns the longest time of the exhausted quotas in the RateLimit header.
func waitOfRateLimit(h http.Header) (wait time.Duration) {
	list, err := httpsfv.UnmarshalList(h.Values("RateLimit"))
	if err != nil {
		return 0
	}
	for _, member := range list {
		item, ok := member.(httpsfv.Item)
		if !ok {
			continue
		}
		for remaining, seconds := range map[string]string{"r": "t", "a": "w"} { // of older and newer drafts
			left, _ := item.Params.Get(remaining)
			until, _ := item.Params.Get(seconds)
			if n, ok := until.(int64); ok && left == int64(0) {
				wait = max(wait, boundedWait(float64(n), time.Second))
			}
		}
	}
	return wait
}

// waitOfResets returns the longest time of the exhausted quotas that have a header for their reset.
// Services send these headers with every answer, so a quota with something left does not count.
func waitOfResets(resp *http.Response) (wait time.Duration, coarse bool) {
	for _, names := range [...]struct{ remaining, reset string }{
		{"Ratelimit-Remaining", "Ratelimit-Reset"},                       // early IETF drafts
		{"X-Ratelimit-Remaining", "X-Ratelimit-Reset"},                   // GitHub, Envoy
		{"X-Ratelimit-Remaining-Requests", "X-Ratelimit-Reset-Requests"}, // OpenAI
		{"X-Ratelimit-Remaining-Tokens", "X-Ratelimit-Reset-Tokens"},
	} {
		left := resp.Header.Get(names.remaining)
		exhausted := left == "0" || left == "" && resp.StatusCode == http.StatusTooManyRequests
		if reset, isTime := parseReset(resp.Header.Get(names.reset), resp.Header); exhausted && reset > wait {
			wait = reset
			coarse = isTime
		}
	}
	return wait, coarse
}

// parseReset returns the time until a reset. The text is a number of seconds, a Unix time, or a
// duration such as 6m0s.
func parseReset(text string, h http.Header) (wait time.Duration, isTime bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err == nil && n >= minUnixMillis:
		return waitUntil(time.UnixMilli(n), h), true
	case err == nil && n >= minUnixSeconds:
		// GitHub asks to wait until after this second, so even a time that has just passed means a pause.
		return max(waitUntil(time.Unix(n, 0), h), time.Second), true
	}
	if d, err := time.ParseDuration(text); err == nil {
		return boundedWait(float64(d), time.Nanosecond), false
	}
	return parseWait(text, time.Second), false
}

// waitUntil returns the time until a point on the clock of the service, which may differ from ours.
func waitUntil(at time.Time, h http.Header) time.Duration {
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return boundedWait(float64(at.Sub(now)), time.Nanosecond)
}

// parseWait returns the time in a number of units, which may have a fraction. It returns 0 for other text.
func parseWait(text string, unit time.Duration) time.Duration {
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0
	}
	return boundedWait(n, unit)
}

// boundedWait returns n units, from 0 to longestWait.
func boundedWait(n float64, unit time.Duration) time.Duration {
	if n > 0 { // not NaN either
		return time.Duration(min(n*float64(unit), float64(longestWait)))
	}
	return 0
}
