package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// balancersName selects this check in --only.
const balancersName = "balancers"

const (
	balancerNetwork = "127.0.1.0/24"
	ownHeader       = "X-Client-Ip"
	visitors        = 20
)

// Both balancers reuse their connections. nginx appends to the client's X-Forwarded-For, and HAProxy adds a line.
var balancerFiles = map[string]string{
	"nginx": `upstream next { server app:8080; keepalive 4; }
server {
  listen 80;
  location / {
    proxy_pass http://next;
    proxy_bind 127.0.1.1;
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $http_host;
    proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
    proxy_set_header ` + ownHeader + ` $remote_addr;
  }
}
`,
	"HAProxy": `listen balancer
  mode http
  bind :::80 v4v6
  option forwardfor
  http-reuse always
  http-request del-header Connection
  server next app:8080 source 127.0.1.2
`,
}

// layout is a site with balancers.
type layout struct {
	name      string
	balancers []string // the first is next to the proxy
	header    string
	waiting   bool
}

var layouts = []layout{
	{name: "behind nginx", balancers: []string{"nginx"}},
	{name: "behind HAProxy, with a wait", balancers: []string{"HAProxy"}, waiting: true},
	{name: "behind two balancers", balancers: []string{"nginx", "HAProxy"}},
	{name: "with the balancer's own header", balancers: []string{"nginx"}, header: ownHeader, waiting: true},
}

// checkBalancers checks that each visitor behind a real balancer has one quota.
func (s *stage) checkBalancers() error {
	return s.forEachGenerated(balancersName, func(g generated) error {
		for _, l := range layouts {
			if g.generator == proxyconfig.Traefik && l.header != "" { // the command refuses that
				continue
			}
			if err := s.checkLayout(g, l); err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
			s.Say("balancers: ✓ %s %s: %d visitors get a quota each, and no forged header gains one", g.name, l.name, visitors)
		}
		return nil
	})
}

func (s *stage) checkLayout(g generated, l layout) error {
	g.waiting = l.waiting
	inner, err := g.start(s.app.address, func(c *proxyconfig.Config) {
		c.Balancer = []string{"2001:db8::/32", balancerNetwork}
		c.BalancerHeader = l.header
		if g.generator == proxyconfig.Traefik {
			c.BalancerHops = len(l.balancers)
		}
	})
	if err != nil {
		return err
	}
	running := []*program.Program{inner.Program}
	defer func() { program.Stop(running...) }()
	outer := inner
	for _, name := range l.balancers {
		if outer, err = s.startBalancer(name, outer.V4); err != nil {
			return err
		}
		running = append(running, outer.Program)
	}
	target := "/address/" + newID()
	for n := range visitors {
		if err := outer.useUp(s.Context, ask{target: target, from: fmt.Sprint("127.0.0.", 2+n)}); err != nil {
			return fmt.Errorf("visitor %d: %w", n+1, err)
		}
	}
	errs := []error{noEscape(s.Context, outer), noForgedAddress(s.Context, outer, target), noForgedAddress(s.Context, inner, target), noForgedSettings(s.Context, outer, target), noForgedSettings(s.Context, inner, target)}
	if len(l.balancers) == 1 && l.header == "" {
		errs = append(errs, readsPorts(s.Context, inner, g.generator))
	}
	for n := 0; l.waiting && n < 3; n++ { // the limit has a burst of one
		_, err := outer.expect(s.Context, http.StatusOK, ask{target: "/delayed" + target})
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

func (s *stage) startBalancer(name, next string) (instance, error) {
	p := proxyNamed(name)
	p.edit = func(_, _ string) (string, error) { return balancerFiles[name], nil }
	path, err := s.programOf(balancersName, p.program)
	if err != nil {
		return instance{}, err
	}
	i, err := s.startProxyFor(next, p, path, "balancer-"+newID(), false, nil)
	if err != nil {
		return i, err
	}
	return i, s.Eventually(i.Name+" to answer", i.answers)
}

// readsPorts acts as a balancer that adds the client's port, or brackets. The proxy must find the client, whose quota is used up,
// or refuse.
func readsPorts(ctx context.Context, i instance, p *proxyconfig.Proxy) error {
	const v4, v6, forged = "203.0.113.5", "3fff:0:1::5", "[3fff:0:2::9]:1"
	const withPort = "[" + v6 + "]:4711"

	// docs/proxies.md admits these limits.
	needsPort := p == proxyconfig.Nginx || p == proxyconfig.Envoy
	countsEntries := p == proxyconfig.Traefik

	for _, c := range []struct {
		client string
		lines  []string
		skip   bool
	}{
		{v4, []string{v4 + ":4711"}, false},
		{v4, []string{forged + ", " + v4 + ":4711"}, false},
		{v6, []string{withPort}, false},
		{v6, []string{"[" + v6 + "]"}, needsPort},
		{v6, []string{forged, withPort}, false},
		{v6, []string{forged + ", " + withPort}, false},
		{v6, []string{"[3fff:0:2::9, " + withPort}, false},
		{v6, []string{`"` + forged + ", " + withPort}, false},
		{v6, []string{forged + ", " + withPort + ", [2001:db8::7]:80"}, countsEntries},
	} {
		if c.skip {
			continue
		}
		a := ask{target: "/address/" + newID(), from: "127.0.1.9", repeated: http.Header{"X-Forwarded-For": {c.client}}}
		if err := i.useUp(ctx, a); err != nil {
			return err
		}
		a.repeated["X-Forwarded-For"] = c.lines
		got, err := i.send(ctx, a)
		if err != nil {
			return err
		}
		if got.StatusCode != http.StatusTooManyRequests && !strings.Contains(got.text, "without a port") {
			return fmt.Errorf("a request with X-Forwarded-For: %q gets %s, although %s has used up its quota", c.lines, got.Status, c.client)
		}
	}
	return nil
}

// noForgedAddress sends further requests of a client that has used up its quota at target. A client with a proxy of its
// own sends such headers too, and must still get its own quota.
func noForgedAddress(ctx context.Context, i instance, target string) error {
	const other = "203.0.113.9"
	for _, name := range []string{"X-Forwarded-For", "X-Real-Ip", ownHeader} {
		for _, values := range [][]string{
			{other},
			{other, "203.0.113.8"},
			{other + ", 127.0.1.7"},
			{other + `:"`},
			{`"`},
			{"unknown"},
			{""},
			{other + ","},
			{strings.Repeat(other+", ", 19) + other},
			{strings.Repeat("\xff,", 30) + other},
		} {
			got, err := i.send(ctx, ask{target: target, from: client, repeated: http.Header{name: values}})
			if err != nil {
				return err
			}
			if got.StatusCode != http.StatusTooManyRequests && got.StatusCode != http.StatusBadRequest {
				return fmt.Errorf("at %s, a request with %s: %q gets %s", i.Name, name, values, got.Status)
			}
		}
	}
	return i.useUp(ctx, ask{target: "/address/" + newID(), from: client, header: map[string]string{"X-Forwarded-For": "unknown, 10.1.2.4:80, 10.1.2.3"}})
}

// noForgedSettings sends the parameters of forward auth in the query of a client that has used up its quota at target. An
// application may have parameters with these names, so another client must still get its own quota with them.
func noForgedSettings(ctx context.Context, i instance, target string) error {
	forged := map[string]string{"X-Forwarded-For": "203.0.113.9"}
	for _, query := range []string{"?balancers=127.0.0.0/8", "?balancers=all"} {
		if _, err := i.expect(ctx, http.StatusTooManyRequests, ask{target: target + query, from: client, header: forged}); err != nil {
			return err
		}
	}
	return i.useUp(ctx, ask{target: "/address/" + newID() + "?balancers=127.0.0.0/8", from: client, header: forged})
}
