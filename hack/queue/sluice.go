package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

const poolSize = 3

// httpClient keeps a connection for each request that may wait, so that connecting adds nothing to the waits.
// It drops idle ones early: after 5 s an enforcer closes a connection that has never had a request, and a POST that is sent
// at that moment fails.
var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1000, IdleConnTimeout: 2 * time.Second}}

// policyText is a policy with a name and a number of slots. Further fields of its limit can follow.
const policyText = `---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %[1]s, namespace: queue}
spec:
  domain: %[1]s
  limits:
  - name: capacity
    algorithm: FairShare
    key: ["request.headers['client']"]
    inFlight: {requests: %[2]d, timeout: 1m}
`

func domainOf(s *scenario, wait bool) string { return fmt.Sprintf("%s-%t", s.name, wait) }

func policyOf(s *scenario, wait bool) []byte {
	text, overrides := fmt.Appendf(nil, policyText, domainOf(s, wait), workers), slices.Clone(s.overrides)
	if wait {
		text = fmt.Appendf(text, "    wait: {upTo: %v}\n", maxWait)
	} else {
		for i := range overrides {
			overrides[i].Priority = "" // it needs wait
		}
	}
	if overrides != nil {
		list, _ := json.Marshal(overrides) // JSON can represent all fields
		text = fmt.Appendf(text, "    overrides: %s\n", list)
	}
	return text
}

// startPool starts enforcers that have two policies for each scenario: with wait, and without it.
func startPool(stage *program.Stage, binary string, chosen []scenario) (program.Pool, error) {
	var text []byte
	for i := range chosen {
		text = slices.Concat(text, policyOf(&chosen[i], true), policyOf(&chosen[i], false))
	}
	file := filepath.Join(stage.Dir, "policies.yaml")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return nil, err
	}
	return stage.StartPool(program.PoolOptions{Size: poolSize, Binary: binary, Flags: []string{"--policies", file}})
}

// sluice is a gate that reserves a slot for each request, as an application does with the HTTP API.
type sluice struct {
	pool   program.Pool
	domain string
	wait   bool
}

func (s *sluice) pass(ctx context.Context, client string, enforcer int, work func()) (bool, error) {
	api, wait := "http://"+s.pool[enforcer].HTTP+"/v1/", ""
	if s.wait {
		wait = fmt.Sprintf(`, "wait": "%v"`, maxWait)
	}
	status, body, err := post(ctx, api+"reserve/"+s.domain, fmt.Sprintf(`{"headers": {"client": %q}, "cost": 1%s}`, client, wait))
	if err != nil || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		return false, err
	}
	var answer struct{ Hold string }
	if json.Unmarshal(body, &answer) != nil || answer.Hold == "" {
		return false, fmt.Errorf("a reservation got %d without a hold: %s", status, body)
	}
	work()
	for {
		switch status, body, err := post(ctx, api+"settle/"+answer.Hold, `{"cost": 0}`); {
		case err != nil || status < http.StatusMultipleChoices || status == http.StatusGone:
			return true, err
		case status != http.StatusServiceUnavailable:
			return true, fmt.Errorf("a settlement got %d: %s", status, body)
		}
	}
}

func post(ctx context.Context, url, text string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := httpClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
