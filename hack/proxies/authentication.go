package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// credentials are those of the user ann, whose password is "secret".
const credentials = "Basic YW5uOnNlY3JldA=="

// authentications replace auth_basic in config/proxies/nginx-auth.conf. Each lets its member in.
var authentications = []struct {
	name, directives string
	member           ask
}{
	{"auth_basic", "auth_basic staff;", ask{header: map[string]string{"Authorization": credentials}}},
	{"satisfy-any", "satisfy any; allow " + client + "; deny all; auth_basic staff;", ask{from: client}},
	{
		"auth_request", "auth_request /sso;\nlocation = /sso { internal; if ($cookie_user != ann) { return 401; } return 200; }",
		ask{header: map[string]string{"Cookie": "user=ann"}},
	},
}

// nginxWith returns the nginx of nginx.conf in front of a server that authenticates by directives.
func nginxWith(directives string) proxy {
	return proxy{
		program: "nginx", files: []string{"nginx.conf", "nginx-auth.conf"},
		place: func(at site) []string {
			return append(at.EnforcerHTTP(), "listen 80;", "listen "+at.V4+";", "listen [::]:80;", "",
				"server app:8080", "server "+at.Inner, "127.0.0.1:8079", at.Inner, "app:8080", at.App,
				"auth_basic staff;", directives, "/etc/nginx", at.Dir)
		},
		command: proxytest.NginxCommand,
		wrapper: func(at site, _ string) (string, error) {
			if err := os.WriteFile(at.Dir+"/users", []byte("ann:{PLAIN}secret\n"), 0o644); err != nil {
				return "", err
			}
			return proxytest.NginxMain(at, at.Dir+"/nginx*.conf")
		},
	}
}

// nginxAlone returns the nginx of nginx.conf, with directives that authenticate after one of its lines.
func nginxAlone(line, directives string) proxy {
	p := nginxWith("")
	p.files = p.files[:1]
	directives, service, _ := strings.Cut(directives, "\n") // a named location cannot contain another one
	p.place = func(at site) []string {
		return append(at.EnforcerHTTP(), "listen 80;", "listen "+at.V4+";"+service, "listen [::]:80;", "", "app:8080", at.App,
			line, line+directives+"auth_basic_user_file "+at.Dir+"/users;")
	}
	return p
}

// checkAuthentication checks that nginx keeps strangers out and limits members, wherever it authenticates.
// It does nothing if nginx is not checked.
func (s *stage) checkAuthentication(e *program.Enforcer) error {
	path, err := s.programOf("nginx", "nginx")
	if path == "" {
		return err
	}
	for _, a := range authentications {
		for _, c := range []struct {
			place           string
			proxy           proxy
			limitsStrangers bool
		}{
			{"inner", nginxWith(a.directives), true},
			{"app", nginxAlone("location @app {", a.directives), true},
			{"location", nginxAlone("location / {", a.directives), false},
			{"server", nginxAlone("\nserver {", a.directives), false},
		} {
			i, err := s.startProxy(c.proxy, path, "nginx-"+a.name+"-"+c.place, false, slices.Repeat(program.Pool{e}, poolSize))
			if err != nil {
				return err
			}
			if err := s.checkAccess(i, a.member, c.limitsStrangers); err != nil {
				return err
			}
			program.Stop(i.Program)
		}
	}
	return nil
}

func (s *stage) checkAccess(i instance, member ask, limitsStrangers bool) error {
	stranger := ask{target: "/", from: "127.0.0.3", header: map[string]string{"Authorization": "Basic YW5uOndyb25n", "X-Forwarded-For": client}}
	if err := s.Eventually(i.Name+" to answer", func() error { _, err := i.send(s.Context, stranger); return err }); err != nil {
		return err
	}
	_, err := i.expect(s.Context, http.StatusUnauthorized, stranger)
	if err == nil && limitsStrangers {
		err = i.expectUntilLimited(s.Context, http.StatusUnauthorized, stranger)
	}
	if err != nil {
		return fmt.Errorf("%s: a stranger: %w", i.Name, err)
	}
	if err := i.expectUntilLimited(s.Context, http.StatusOK, member); err != nil {
		return fmt.Errorf("%s: a member: %w", i.Name, err)
	}
	s.Say("%s: strangers stay out, and members are limited", i.Name)
	return nil
}

// expectUntilLimited checks that a new client gets one status until its quota is used up, and then 429.
func (i instance) expectUntilLimited(ctx context.Context, status int, a ask) error {
	a.target = "/address/" + newID()
	for range quota {
		if _, err := i.expect(ctx, status, a); err != nil {
			return err
		}
	}
	_, err := i.expect(ctx, http.StatusTooManyRequests, a)
	return err
}

// checkCaddysAuthentication checks that failing open does not cover an authentication service that is down.
// It does nothing if Caddy is not checked.
func (s *stage) checkCaddysAuthentication(e *program.Enforcer) error {
	i, err := s.startChanged("Caddy", "forward_auth", e, func(at site) []string {
		return []string{"\n\tinvoke sluice\n", "\n\tforward_auth unix/" + at.Dir + "/none {\n\t\turi /\n\t}\n\tinvoke sluice\n"} // nothing listens there
	})
	if i == nil {
		return err
	}
	got, err := i.send(s.Context, ask{target: "/"})
	if err == nil && got.StatusCode != http.StatusBadGateway {
		return fmt.Errorf("%s: a stranger gets %s while authentication is down, not 502", i.Name, got.Status)
	}
	return err
}

// startChanged starts a proxy with further replacements, and waits for any answer. It returns nil after an
// error, or if the proxy is not checked.
func (s *stage) startChanged(name, change string, e *program.Enforcer, more func(site) []string) (*instance, error) {
	path, err := s.programOf(name, proxyNamed(name).program)
	if path == "" {
		return nil, err
	}
	return s.startWith(name, path, change, e, more)
}

// startWith is startChanged for a proxy whose program is at path.
func (s *stage) startWith(name, path, change string, e *program.Enforcer, more func(site) []string) (*instance, error) {
	p := proxyNamed(name)
	place := p.place
	p.place = func(at site) []string { return append(more(at), place(at)...) }
	i, err := s.startProxy(p, path, name+"-"+change, false, slices.Repeat(program.Pool{e}, poolSize))
	if err != nil {
		return nil, err
	}
	if err := s.Eventually(i.Name+" to answer", func() error { _, err := i.send(s.Context, ask{target: "/"}); return err }); err != nil {
		return nil, err
	}
	return &i, nil
}
