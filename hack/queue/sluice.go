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

// policyText is a policy with a name. The fields of its limit follow.
const policyText = `---
apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: %[1]s, namespace: queue}
spec:
  domain: %[1]s
  limits:
  - name: capacity
`

// fairText has the fields of a limit that divides its capacity among clients.
const fairText = `    algorithm: FairShare
    key: ["request.headers['client']"]
`

func domainOf(s *scenario, wait bool) string { return fmt.Sprintf("%s-%t", s.name, wait) }

func policyOf(s *scenario, wait bool) []byte {
	text := fmt.Appendf(nil, policyText, domainOf(s, wait))
	text = append(text, capacityOf(s)...)
	overrides := slices.Clone(s.overrides)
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

// capacityOf returns the fields of the limit that say what the clients of a scenario share.
func capacityOf(s *scenario) string {
	if s.rate == nil {
		return fairText + fmt.Sprintf("    inFlight: {requests: %d, timeout: 1m}\n", workers)
	}
	text := fmt.Sprintf("    rate: {requests: %d, per: 1s}\n    burst: %d\n", s.rate.perSecond, s.rate.burst)
	if s.rate.fair {
		return fairText + text
	}
	return text + "    sharing: Exact\n"
}

// startPool starts enforcers that have a policy with wait for each scenario, and one without it for each scenario with slots.
func startPool(stage *program.Stage, binary string, chosen []scenario) (program.Pool, error) {
	var text []byte
	for i := range chosen {
		text = append(text, policyOf(&chosen[i], true)...)
		if chosen[i].rate == nil {
			text = append(text, policyOf(&chosen[i], false)...)
		}
	}
	file := filepath.Join(stage.Dir, "policies.yaml")
	if err := os.WriteFile(file, text, 0o644); err != nil {
		return nil, err
	}
	return stage.StartPool(program.PoolOptions{Size: poolSize, Binary: binary, Flags: []string{"--policies", file}})
}

// startVendor starts enforcers that read vendorFile. Each scenario needs a pool of its own, because the file sets the domain.
func startVendor(stage *program.Stage, binary, name string) (gate, error) {
	pool, err := stage.StartPool(program.PoolOptions{Name: name, Size: poolSize, Binary: binary, Flags: []string{"--policies", vendorFile}})
	return &sluice{pool: pool, domain: "vendor", header: "x-work", wait: time.Minute}, err
}

// sluice is a gate that reserves a slot for each request, as an application does with the HTTP API.
type sluice struct {
	pool   program.Pool
	domain string
	header string // that names the client
	wait   time.Duration
}

func (s *sluice) pass(ctx context.Context, client string, enforcer int, work func()) (bool, error) {
	api := "http://" + s.pool[enforcer].HTTP + "/v1/"
	wait := ""
	if s.wait > 0 {
		wait = fmt.Sprintf(`, "wait": "%v"`, s.wait)
	}
	status, body, err := post(ctx, api+"reserve/"+s.domain, "", fmt.Sprintf(`{"headers": {%q: %q}, "cost": 1%s}`, s.header, client, wait))
	if err != nil || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		return false, err
	}
	var answer struct{ Hold string }
	if json.Unmarshal(body, &answer) != nil || answer.Hold == "" {
		return false, fmt.Errorf("a reservation got %d without a hold: %s", status, body)
	}
	work()
	settlement := `{"cost": 1}`
	if timedOut(ctx) {
		settlement = `{"response": {"aborted": true}}`
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), maxWait) // the slot must return even if the client has left
	defer cancel()
	for {
		switch status, body, err := post(ctx, api+"settle/"+answer.Hold, "", settlement); {
		case err != nil || status < http.StatusMultipleChoices || status == http.StatusGone:
			return true, err
		case status != http.StatusServiceUnavailable:
			return true, fmt.Errorf("a settlement got %d: %s", status, body)
		}
	}
}

// checks is a gate that waits for a token before each request, as a worker does that calls a vendor.
type checks struct {
	pool   program.Pool
	domain string
}

func (c checks) pass(ctx context.Context, client string, enforcer int, work func()) (bool, error) {
	url := "http://" + c.pool[enforcer].HTTP + "/v1/check/" + c.domain
	status, body, err := post(ctx, url, "", fmt.Sprintf(`{"headers": {"client": %q}, "wait": "%v"}`, client, maxWait))
	if err != nil || status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
		return false, err
	}
	if status != http.StatusOK {
		return false, fmt.Errorf("a check got %d: %s", status, body)
	}
	work()
	return true, nil
}

// post sends JSON. Unless client is empty, it goes into the header that the policies read.
func post(ctx context.Context, url, client, text string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(text))
	if err != nil {
		return 0, nil, err
	}
	req.Header.Set("Content-Type", "application/json")
	if client != "" {
		req.Header.Set("Client", client)
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(resp.Body)
	return resp.StatusCode, body, err
}
