package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/netns"
)

// caller is a proxy or a server that make flood runs.
type caller struct {
	proxy
	start func(*row) error

	limit     string // replaces the quota; such a caller cannot have the README's policy
	hasRoutes bool   // it names a route instead of a domain
	lacksTLS  bool   // it makes no call, or the harness cannot give it TLS
	isPasted  bool   // it has the recipe for a controller
}

func (c *caller) sendsDescriptors() bool {
	return slices.Contains(c.files, "envoy.yaml") || c.name == "Contour"
}

// supports reports whether the caller has a row.
func (c *caller) supports(v variation) bool {
	if v.waiting && !c.waits || v.readme && c.limit != "" || v.tls && c.lacksTLS {
		return false
	}
	if v.starved { // HAProxy would not start, and Envoy would exit
		return slices.Contains([]string{"nginx", "Caddy", "Traefik"}, c.name)
	}
	if v.cancels { // only Envoy shares one connection to an enforcer among thousands of calls
		return c.program == "envoy" && c.name != "nginx-before-Envoy"
	}
	if v.relentless || v.streams {
		return c.generator != nil || c.isPasted
	}
	return !v.copied && !v.rollout || c.generator != nil
}

func floodedCallers() (all []caller) {
	for _, p := range proxies {
		all = append(all, caller{proxy: p, start: (*row).startFiles, lacksTLS: p.name == "Envoy-module"})
	}
	for _, c := range controllers {
		start := func(r *row) error { return r.startController(c) }
		all = append(all, caller{proxy: proxy{name: c.name, program: "envoy", waits: c.follows}, start: start, lacksTLS: true, isPasted: true})
	}
	withAuthentication := nginxWith("")
	withAuthentication.name = "nginx-auth"
	inFlight := replacing(envoyInFlight(), "domain: exports", "domain: shop", "x-customer", "x-api-key")
	return append(all,
		caller{proxy: withAuthentication, start: (*row).startFiles},
		caller{proxy: proxy{name: "nginx-before-Envoy", program: "envoy", waits: true}, start: (*row).startNginxBeforeEnvoy},
		caller{proxy: inFlight, start: (*row).startFiles, limit: slotsLimit},
		caller{proxy: proxy{name: "drop-in", program: "envoy"}, start: (*row).startDropIn, limit: dropInRules},
		caller{proxy: proxy{name: "Istio-sidecar", program: "envoy", waits: true}, start: (*row).startSidecar},
		caller{proxy: proxy{name: "Envoy-hook", program: "envoy", waits: true}, start: (*row).startEnvoyHook, hasRoutes: true},
		caller{proxy: proxy{name: "Istio-hook", program: "envoy", waits: true}, start: (*row).startIstioHook, hasRoutes: true, lacksTLS: true},
		caller{proxy: proxy{name: "Traefik-hook", program: "traefik", waits: true}, start: (*row).startTraefikHook, hasRoutes: true},
		server("Go", "local/flooded"),
		server("Python", "packages/venv/bin/uvicorn", "flooded:app", "--host=0.0.0.0", "--port=80", "--backlog=4096", "--no-access-log"),
		server("TypeScript", "packages/typescript/dist/flooded.js"),
	)
}

// replacing returns a proxy whose files have other texts.
func replacing(p proxy, pairs ...string) proxy {
	p.edit = func(_, text string) (string, error) { return strings.NewReplacer(pairs...).Replace(text), nil }
	return p
}

// server returns a caller with one of the packages. Its program is in the folder of --bin.
func server(name, path string, args ...string) caller {
	return caller{proxy: proxy{name: name, waits: true}, start: func(r *row) error {
		scheme := "http://"
		ca := ""
		if r.tls {
			scheme = "https://"
			ca = r.Dir + "/ca.crt"
		}
		return r.launch([]string{
			"SLUICE_URL=" + scheme + serviceHTTP, "SLUICE_TARGET=" + serviceRLS, "SSL_CERT_FILE=" + ca,
			fmt.Sprint("WAIT_SECONDS=", r.maxWait().Seconds()), "APP_URL=http://" + r.at.App,
			"PYTHONPATH=" + filepath.Join(r.opts.bin, "packages/python/src"),
		}, filepath.Join(r.opts.bin, path), args...)
	}}
}

func (r *row) startFiles() error { return r.startProxy(r.caller.proxy, r.at) }

// roomy raises the bounds that are not those of Sluice's files: nginx's connections, and the time of a response in Envoy.
var roomy = strings.NewReplacer("worker_connections 1024", "worker_connections 16384", "route: {cluster: app}", "route: {cluster: app, timeout: 0s}")

// startProxy starts a proxy with the timeouts of its files. It fails open if they do.
func (r *row) startProxy(p proxy, at site) error {
	p.hasty = true
	p.waiting = r.waiting
	p.release = r.opts.release
	if r.copied {
		p.release = r.opts.previous
	}
	p.settings = func(c *proxyconfig.Config) { c.Enforcers = []string{netns.ServiceIP} }
	if r.tls {
		p = r.withTLS(p)
	}
	file, err := p.configure(at, r.opts.config, false)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(file)
	if err = errors.Join(err, os.WriteFile(file, []byte(roomy.Replace(string(text))), 0o644)); err != nil {
		return err
	}
	return r.launch(nil, r.programs[p.program], p.command(at, file)...)
}

var (
	enforcerURL    = regexp.MustCompile(`http(://(sluice[/.]|enforcer-|` + regexp.QuoteMeta(netns.ServiceIP) + `))`)
	connectTimeout = regexp.MustCompile(`(?m)^    connect_timeout: .*\n`)
)

// withTLS applies the manual's diffs for certificates, or the equivalent where the manual uses a token.
func (r *row) withTLS(p proxy) proxy {
	edit := p.edit
	p.edit = func(file, text string) (string, error) {
		all, err := p.diffs(r.opts.config)
		if err == nil && edit != nil {
			text, err = edit(file, text)
		}
		if err != nil {
			return "", err
		}
		switch file {
		case "ingress-nginx.yaml":
			text = strings.ReplaceAll(text, "_timeout 5s", "_timeout 30s")
		case "Caddyfile":
			const transport = "\t\t\tdial_timeout"
			text = strings.Replace(text, transport, "\t\t\ttls_trust_pool file /etc/sluice/client/ca.crt\n"+transport, 1)
		case "envoy.yaml":
			text = connectTimeout.ReplaceAllLiteralString(text, all["envoy-ext-proc.yaml"][0].after)
		case "traefik-dynamic.yaml": // the first hunk is for three addresses
			text, err = diffs{file: all[file][1:]}.apply(file, text)
		default:
			text, err = all.apply(file, text)
		}
		return strings.ReplaceAll(enforcerURL.ReplaceAllString(text, "https$1"), "/etc/sluice/client", r.Dir), err
	}
	return p
}

func (r *row) startNginxBeforeEnvoy() error {
	behind := r.at
	behind.V4 = r.at.Inner
	before := r.at
	before.App = behind.V4
	return errors.Join(r.startProxy(proxyNamed("Envoy-ext_proc"), behind), r.startProxy(nginxBeforeEnvoy(), before))
}
