package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/tokentest"
)

// The facts about a pool with protection Restricted.
const (
	factCredentials = "Restricted: limits with credentials"
	factForeign     = "Restricted: refuses another namespace"
	factAnonymous   = "Restricted: refuses without credentials"
)

var restrictions = []string{factCredentials, factForeign, factAnonymous}

// serverName is the name in the certificate of the enforcers.
const serverName = "sluice.sluice-system.svc"

// restricted is an enforcer with protection Restricted, and the issuers of its callers' credentials.
type restricted struct {
	*program.Enforcer
	tokens    *tokentest.Issuer
	authority *certtest.Authority
	admin     *http.Client
	diffs     diffs
}

// panics lets certtest run outside a test.
type panics struct{ testing.TB }

func (panics) Helper()           {}
func (panics) Fatal(args ...any) { panic(fmt.Sprint(args...)) }

// checkCredentials checks the section Credentials. Proxies take turns, because the enforcer's count of
// refusals is the proof.
func (s *stage) checkCredentials(lanes []*lane, t *table) error {
	r := &restricted{tokens: tokentest.New(), authority: certtest.New(panics{})}
	apiServer := httptest.NewServer(r.tokens)
	defer apiServer.Close()
	if err := s.startRestricted(r, apiServer.URL); err != nil {
		return err
	}
	for _, l := range lanes {
		if _, lacks := l.lacks[factCredentials]; lacks {
			continue
		}
		for fact, err := range s.checkCaller(r, l.proxy) {
			t.set(fact, l.name, err)
		}
		s.Say("%s: the credentials are checked", l.name)
	}
	return nil
}

func (s *stage) startRestricted(r *restricted, apiServer string) (err error) {
	if r.diffs, err = readDiffs(s.opts.config); err != nil {
		return err
	}
	dir := filepath.Join(s.Dir, "restricted")
	pair := r.authority.Issue(serverName)
	files := map[string][]byte{"tls.crt": pair.Certificate, "tls.key": pair.Key, "ca.crt": r.authority.PEM, "kubeconfig": []byte(tokentest.Kubeconfig(apiServer))}
	if err := writeFiles(dir, files); err != nil {
		return err
	}
	r.admin = &http.Client{Transport: &http.Transport{TLSClientConfig: r.authority.Client(serverName)}, Timeout: clientTimeout}
	r.Enforcer, err = s.NewEnforcer("restricted", filepath.Join(s.opts.bin, "enforcer"),
		"--policies", filepath.Join(s.Dir, "limits.yaml"), "--kubeconfig", dir+"/kubeconfig",
		"--protection", "Restricted", "--callers", "certificate:proxy.shop=shop certificate:proxy.bank=bank",
		"--tls-cert-file", dir+"/tls.crt", "--tls-private-key-file", dir+"/tls.key", "--tls-client-ca-file", dir+"/ca.crt", "--tls-permissive")
	if err != nil {
		return err
	}
	if err := r.Start(); err != nil {
		return err
	}
	return s.Eventually("the restricted enforcer to be ready", func() error { _, err := r.get(s.Context, "/readyz"); return err })
}

// checkCaller returns the results of a proxy, by fact.
func (s *stage) checkCaller(r *restricted, p proxy) map[string]error {
	var started []*program.Program
	defer func() { program.Stop(started...) }()
	start := func(namespace string) (instance, error) {
		i, err := s.startCaller(r, p, namespace)
		if err == nil {
			started = append(started, i.Program)
		}
		return i, err
	}
	results := map[string]error{}
	i, err := start("shop")
	if err == nil {
		err = s.Eventually(i.Name+" to answer", i.answers)
	}
	if err == nil {
		err = limited(func(id string) ask {
			return ask{target: "/", header: map[string]string{"X-Api-Key": id, "Sluice-Token": "from-a-client"}}
		})(s.Context, i)
	}
	results[factCredentials] = err

	if p.rotates && err == nil {
		err = r.writeCredentials(i.Dir, "bank")
	} else {
		i, err = start("bank")
	}
	if err == nil {
		err = s.awaitRefusal(r, i, "forbidden", p.statusOfRefusal(http.StatusForbidden))
	}
	results[factForeign] = err

	if i, err = start(""); err == nil {
		err = s.awaitRefusal(r, i, "no_credentials", p.statusOfRefusal(http.StatusUnauthorized))
	}
	results[factAnonymous] = err
	return results
}

// statusOfRefusal returns what a client gets if the enforcer refuses a call with a status.
func (p proxy) statusOfRefusal(status int) int {
	if p.hidesRefusals {
		return http.StatusInternalServerError
	}
	return status
}

// startCaller starts a proxy that fails closed. It has the credentials of a namespace, or none for "".
func (s *stage) startCaller(r *restricted, p proxy, namespace string) (instance, error) {
	path, err := s.programOf(p.name, p.program)
	if err != nil {
		return instance{}, err
	}
	name := p.name + "-of-nobody"
	if namespace != "" {
		name = p.name + "-of-" + namespace
		dir := filepath.Join(s.Dir, name)
		place := strings.NewReplacer("/etc/sluice/client", dir, "/var/run/sluice", dir, "/etc/envoy", dir, "THE_TOKEN", r.tokens.Token(namespace, "proxy"))
		p.edit = func(file, text string) (string, error) {
			text, err := r.diffs.apply(file, text)
			return place.Replace(text), err
		}
		secret, err := p.edit("sluice-token.yaml", "")
		if err = errors.Join(err, r.writeCredentials(dir, namespace), writeFiles(dir, map[string][]byte{"sluice-token.yaml": []byte(secret)})); err != nil {
			return instance{}, err
		}
	}
	return s.startProxy(p, path, name, true, slices.Repeat(program.Pool{r.Enforcer}, poolSize))
}

// writeCredentials writes a token and a certificate of a namespace to a folder. As the kubelet does, it links
// each file to a folder ..data, and replaces only that link.
func (r *restricted) writeCredentials(dir, namespace string) error {
	pair := r.authority.Issue("proxy." + namespace)
	files := map[string][]byte{
		"token": []byte(r.tokens.Token(namespace, "proxy")), "ca.crt": r.authority.PEM,
		"tls.crt": pair.Certificate, "tls.key": pair.Key, "tls.pem": slices.Concat(pair.Certificate, pair.Key),
	}
	if err := writeFiles(dir+"/.."+namespace, files); err != nil {
		return err
	}
	for name := range files {
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	return errors.Join(os.Symlink(".."+namespace, dir+"/..next"), os.Rename(dir+"/..next", dir+"/..data"))
}

func writeFiles(dir string, files map[string][]byte) error {
	err := os.MkdirAll(dir, 0o755)
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), text, 0o644))
	}
	return err
}

// awaitRefusal waits until a proxy has started, and its client gets a status because the enforcer refuses
// the call for a reason.
func (s *stage) awaitRefusal(r *restricted, i instance, reason string, status int) error {
	return s.Eventually(i.Name+" to be refused", func() error {
		before, err := r.refusals(s.Context, reason)
		if err = errors.Join(err, i.Failed()); err != nil {
			return err
		}
		if _, err := i.expect(s.Context, status, ask{target: "/"}); err != nil {
			return err
		}
		after, err := r.refusals(s.Context, reason)
		if err == nil && after == before {
			err = fmt.Errorf("the enforcer has refused no call with the reason %s", reason)
		}
		return err
	})
}

// refusals returns the number of calls that the enforcer has refused for a reason.
func (r *restricted) refusals(ctx context.Context, reason string) (sum int, err error) {
	metrics, err := r.get(ctx, "/metrics")
	for line := range strings.Lines(metrics) {
		series, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if strings.HasPrefix(series, "sluice_requests_unauthorized_total{") && strings.Contains(series, strconv.Quote(reason)) {
			n, _ := strconv.Atoi(value)
			sum += n
		}
	}
	return sum, err
}

// get calls the admin port, which uses TLS.
func (r *restricted) get(ctx context.Context, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.Admin+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := r.admin.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", path, resp.Status)
	}
	return string(body), err
}
