package frontends

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
)

// onDenyStatus uses a status that Envoy's enum of statuses lacks.
func (t *trial) onDenyStatus() error {
	return errors.Join(t.expect(http.StatusOK, hiddenPath, t.header()), t.expect(http.StatusUnavailableForLegalReasons, hiddenPath, t.header()))
}

// providerQuota checks the responses of an application that sends a provider's quota headers.
func (t *trial) providerQuota() error {
	return errors.Join(
		t.expectAnswer(modelPath, "", "X-Ratelimit-Limit-Requests: 1", "X-Ratelimit-Remaining-Requests: 0", "X-Ratelimit-Remaining-Tokens: "),
		t.expectAnswer(modelPath, `"code":"insufficient_quota"`, "X-Ratelimit-Remaining-Requests: 0", "X-Should-Retry: false", "Content-Type: application/json"),
		t.expectAnswer(hiddenPath, "", "X-Ratelimit-Remaining-Requests: ", "Anthropic-Ratelimit-Requests-Remaining: ", "Ratelimit: "),
		t.expectAnswer(hiddenPath, `"message":"Not today."`, "Ratelimit: ", "X-Should-Retry: false"),
	)
}

// expectAnswer sends a request, and compares a part of the body and some headers. A header without a value must be absent.
func (t *trial) expectAnswer(path, part string, headers ...string) error {
	req, err := http.NewRequestWithContext(t.ctx, http.MethodGet, "http://"+t.Address+path, http.NoBody)
	if err != nil {
		return err
	}
	req.Header = t.header()
	req.Close = true
	resp, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if body, err := io.ReadAll(resp.Body); err != nil || !strings.Contains(string(body), part) {
		return errors.Join(err, fmt.Errorf("%s gets %s with %q, want %s", path, resp.Status, body, part))
	}
	for _, line := range headers {
		if name, want, _ := strings.Cut(line, ": "); strings.Join(resp.Header.Values(name), ",") != want {
			return fmt.Errorf("%s gets %s with %v, want %q", path, resp.Status, resp.Header, line)
		}
	}
	return nil
}

// setProviderQuota adds the headers with which a provider tells the operator's quota.
func setProviderQuota(h http.Header) {
	for _, name := range []string{"X-Ratelimit-Remaining-Requests", "X-Ratelimit-Remaining-Tokens", "Anthropic-Ratelimit-Requests-Remaining"} {
		h.Add(name, "9999")
	}
}
