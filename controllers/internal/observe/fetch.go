package observe

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/report"
)

const (
	// fetchTimeout is the longest time that one request to an enforcer may take.
	fetchTimeout = time.Second

	// maxStateBytes is the largest accepted state. That of ten thousand policies has some
	// megabytes.
	maxStateBytes = 64 << 20
)

// NewHTTPClient returns a client for requests to enforcers. It uses no proxy and follows no
// redirect, so it connects only to the addresses that discovery found.
func NewHTTPClient() *http.Client {
	transport := &http.Transport{
		MaxIdleConnsPerHost: 1,
		IdleConnTimeout:     time.Minute,
	}
	return &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// fetchState asks the enforcer at the URL of its admin port for its state. The enforcer leaves
// out its policies if known has the digest of its document. The token may be "".
func fetchState(ctx context.Context, client *http.Client, base, token string, known []string) Response {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	target := base + "/v1/state?" + url.Values{report.Known: known}.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return Response{Problem: "has no usable address: " + base}
	}
	if token != "" {
		req.Header.Set(v1alpha1.AdminTokenHeader, token)
	}
	resp, err := client.Do(req)
	if err != nil {
		return failure(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return Response{Problem: statusProblem(resp.StatusCode, token != "")}
	}
	policies := &PolicyReports{}
	state, err := report.Read(io.LimitReader(resp.Body, maxStateBytes), policies.Add)
	if err != nil {
		if ctx.Err() != nil {
			return failure(ctx.Err())
		}
		return Response{Problem: "answers /v1/state with an invalid body"}
	}
	if state.Policies == nil {
		policies = nil // the enforcer left them out
	}
	return Response{State: state, Policies: policies}
}

// tokenRefused is the problem of an enforcer that needs a token, or another one.
const tokenRefused = "does not accept the manager's token"

// statusProblem describes an answer with an error.
func statusProblem(code int, withToken bool) string {
	switch {
	case code == http.StatusUnauthorized:
		return tokenRefused
	case withToken && code == http.StatusForbidden:
		return "does not let the manager read /v1/state: apply the ClusterRoleBinding sluice-admin-port-reader of config/rbac"
	case withToken && code == http.StatusServiceUnavailable:
		return "cannot check the manager's token: it needs the API server, and a binding of the ClusterRole sluice-reviewer of config/rbac"
	}
	return fmt.Sprintf("answers /v1/state with status %d", code)
}

// failure returns the response for a request that failed. Its problem has no details that
// change with each request, such as a port: it is part of the status of every policy, and each
// change is a write.
func failure(err error) Response {
	var errno syscall.Errno
	var unverified *tls.CertificateVerificationError
	switch {
	case errors.As(err, &unverified):
		return Response{Problem: certificateProblem(unverified.Err)}
	case errors.As(err, &errno):
		return Response{Problem: "does not answer: " + errno.Error()}
	case errors.Is(err, context.DeadlineExceeded):
		return Response{Problem: "does not answer: timeout", timedOut: true}
	default:
		return Response{Problem: "does not answer"}
	}
}

// certificateProblem describes why the certificate of an enforcer is not valid.
func certificateProblem(err error) string {
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &name):
		return "presents a certificate that is not for " + name.Host
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "presents a certificate that has expired or is not valid yet"
	default:
		return "presents a certificate that ca.crt of the pool's Secret does not verify"
	}
}
