package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// realSites returns at least one site for each proxy.
func realSites() []realSite {
	all := append(nginxSites(), ingressSite(), haproxySite(), caddySite(), traefikSite())
	modules := []proxy{
		moduleFrom("istio-module.yaml", "spec", "configPatches", 0, "patch", "value"),
		moduleFrom("envoy-gateway-module.yaml", "spec", "jsonPatches", 0, "operation", "value"),
	}
	for _, p := range slices.Concat(proxies, modules, []proxy{envoyInFlight()}) {
		if p.program == "envoy" {
			all = append(all, realSite{name: p.name, with: inEnvoySite(p, true), without: inEnvoySite(p, false), caches: true})
		}
	}
	return all
}

// rewritten returns the proxy with a further edit of a file: each match of a pattern is replaced.
func (p proxy) rewritten(file, pattern, replacement string) proxy {
	earlier := p.edit
	re := regexp.MustCompile(pattern)
	p.edit = func(name, text string) (_ string, err error) {
		if earlier != nil {
			text, err = earlier(name, text)
		}
		if err != nil || name != file {
			return text, err
		}
		if !re.MatchString(text) {
			return "", fmt.Errorf("nothing in %s matches %q", file, pattern)
		}
		return re.ReplaceAllString(text, replacement), nil
	}
	return p
}

const blockedClient = "127.0.0.9"

// The settings of nginx are replacements, so $$ stands for $.
const (
	nginxZone     = "proxy_cache_path cache keys_zone=pages:1m; "
	nginxHeaders  = "add_header " + hsts + " max-age=600 always; add_header " + cors + " * always; "
	nginxUploads  = "client_max_body_size 50m; "
	nginxSettings = "proxy_cache pages; proxy_cache_valid 200 10m; proxy_cache_key $$host$$request_uri; gzip on; error_page 404 502 /sorry; "

	// Such a cache also ignores the no-store of an enforcer.
	nginxEager   = "proxy_ignore_headers Cache-Control; proxy_intercept_errors on; error_page 403 /sorry; deny " + blockedClient + "; "
	nginxRewrite = "rewrite ^/_ /hidden; " // it also matches /_sluice
	nginxPage    = "location = /sorry { return 200 " + errorPage + "; } "
)

func nginxSites() []realSite {
	const file = "nginx.conf"
	const settings = nginxSettings + nginxEager + nginxHeaders
	const server = `(?m)^server \{`
	site := func(name string, p proxy, inHTTP, inServer string) realSite {
		p.name = "nginx"
		plain := proxyNamed("nginx").rewritten(file, `(?s).+`, "upstream app { server app:8080; }\n"+
			"server { listen 80; location / { proxy_pass http://app; proxy_http_version 1.1; } }")
		add := func(p proxy) proxy {
			return p.rewritten(file, server, nginxZone+inHTTP+"\n$0 "+nginxPage+inServer).
				rewritten(file, `location / \{`, nginxRewrite+"$0").
				rewritten(file, `location (/|@app) \{`, "$0 "+nginxUploads)
		}
		return realSite{name: name, with: add(p), without: add(plain), caches: true}
	}
	inServer := site("nginx-server", proxyNamed("nginx"), "", settings+"recursive_error_pages on; error_page 429 = /sorry; ")
	inServer.with = inServer.with.rewritten(file, `(?ms)((?:^add_header [^\n]*\n)+)(.*^server \{)`, "$2$1") // as the file says
	return []realSite{
		site("nginx-http", proxyNamed("nginx"), settings, ""),
		inServer,
		site("nginx-auth", nginxWith(nginxUploads+nginxPage).rewritten(file, `proxy_pass http://app;`, "$0 proxy_cache off;"), settings, ""),
	}
}

// ingressSite has its headers in the location, like those of annotations, and its error pages in http{}, like custom-http-errors.
func ingressSite() realSite {
	const file = "ingress-nginx.yaml"
	add := func(p proxy) proxy {
		return p.rewritten(file, `http-snippet: \|\n`, "$0    "+nginxZone+nginxSettings+nginxUploads+"\n").
			rewritten(file, `location-snippet: \|\n`, "$0    "+nginxHeaders+"\n")
	}
	p := proxyNamed("ingress-nginx")
	plain := p.rewritten(file, `(-snippet: \|\n)(    .*\n|\n)+`, "$1").
		rewritten(file, `(.*/)auth-url: .*`, "$0\n${1}auth-snippet: return 200;") // it admits each request without a call
	return realSite{name: p.name, with: add(p), without: add(plain), caches: true, bareDenials: true}
}

func haproxySite() realSite {
	const file = "haproxy.cfg"
	p := proxyNamed("HAProxy").rewritten(file, `\ndefaults\n`, `
cache pages
  total-max-size 4
defaults
  option forwardfor
  compression algo gzip
  http-error status 502 content-type text/html string `+errorPage+`
`).rewritten(file, `  default_backend app`, `  filter cache pages
  filter compression
  http-request cache-use pages
  http-response cache-store pages
  http-after-response set-header `+hsts+` max-age=600
  http-after-response set-header `+cors+` *
$0`).rewritten(file, `\nbackend app`, "\ndefaults\n  mode http\n  timeout connect 1m\n  timeout client 1m\n  timeout server 1m\n  option forwardfor$0").
		rewritten(file, `\nlisten sluice`, "\ndefaults\n  mode http\n  default-server send-proxy$0")
	return realSite{name: p.name, with: p, without: p.rewritten(file, `.*(lua\.sluice|var\(txn\.).*`, ""), caches: true}
}

func caddySite() realSite {
	const file = "Caddyfile"
	add := func(p proxy) proxy {
		return p.rewritten(file, `\n:80 \{`, `$0
	encode gzip
	header `+hsts+` max-age=600
	header `+cors+` *
	request_body {
		max_size 50MB
	}
	respond /blocked 403
	handle /popular {
		reverse_proxy app:8080
	}
	handle_errors {
		respond `+errorPage+`
	}`)
	}
	p := proxyNamed("Caddy")
	return realSite{name: p.name, with: add(p), without: add(p.rewritten(file, `(?s).+`, "\n:80 {\n\treverse_proxy app:8080\n}\n"))}
}

func traefikSite() realSite {
	const file = "traefik-dynamic.yaml"
	p := proxyNamed("Traefik").rewritten(file, `\n  middlewares:\n`, `$0    compressed: {compress: {}}
    secure: {headers: {stsSeconds: 600, forceSTSHeader: true, accessControlAllowOriginList: ["*"], accessControlAllowMethods: [PUT]}}
    sorry: {errors: {status: ["404", "502"], service: app, query: /sorry}}
    uploads: {buffering: {maxRequestBodyBytes: 50000000}}
`).rewritten(file, `\n  routers:\n`, "$0    everywhere: {rule: 'PathPrefix(`/v1`)', service: app}\n")
	const chain = `middlewares: \[sluice\]`
	return realSite{
		name:    p.name,
		with:    p.rewritten(file, chain, "middlewares: [secure, compressed, sorry, sluice, uploads]"),
		without: p.rewritten(file, chain, "middlewares: [secure, compressed, sorry, uploads]"),
	}
}

// envoySettings has the parts of a site for Envoy. The cache follows Sluice, so that its hits count.
const envoySettings = `
cors: {name: cors, typed_config: {"@type": EXT.filters.http.cors.v3.Cors}}
policy: {"@type": EXT.filters.http.cors.v3.CorsPolicy, allow_origin_string_match: [{prefix: https}], allow_methods: PUT}
compressor:
  name: compressor
  typed_config:
    "@type": EXT.filters.http.compressor.v3.Compressor
    compressor_library: {name: gzip, typed_config: {"@type": EXT.compression.gzip.compressor.v3.Gzip}}
cache:
  name: cache
  typed_config:
    "@type": EXT.filters.http.cache.v3.CacheConfig
    typed_config: {"@type": EXT.http.cache.simple_http_cache.v3.SimpleHttpCacheConfig}
headers:
  name: headers
  typed_config:
    "@type": EXT.filters.http.header_mutation.v3.HeaderMutation
    mutations: {response_mutations: [{append: {header: {key: ` + hsts + `, value: max-age=600}}}]}
errors: {mappers: [{filter: {response_flag_filter: {flags: [UC]}}, body: {inline_string: ` + errorPage + `}}]}
`

// moduleFrom returns an Envoy with the module's filter from a patch, which is at a path in the last document of a file.
func moduleFrom(file string, path ...any) proxy {
	p := proxy{
		name: strings.TrimSuffix(file, ".yaml"), program: "envoy", files: []string{file, "envoy-ext-authz.yaml"},
		place: func(at site) []string {
			return append(proxytest.PlaceEnvoy(at), "{module: {local: {filename: /modules/libsluice.so}}}", "{name: sluice}")
		},
		closed:  [2]string{"domain: shop\n", "domain: shop\n              onFailure: Deny\n"},
		command: proxytest.EnvoyCommand,
		wrapper: func(at site, file string) (string, error) {
			patch, err := firstDocument(file)
			if err != nil {
				return "", err
			}
			return patched(at, find(patch, path...), func(cluster object) object { return cluster })
		},
	}
	return p.rewritten(file, `(?s)^(.*\n---\n)?`, "")
}

// inEnvoySite returns an Envoy with envoySettings, with or without the filter of Sluice.
func inEnvoySite(p proxy, limited bool) proxy {
	read := p.wrapper
	if read == nil {
		read = func(_ site, file string) (string, error) {
			text, err := os.ReadFile(file)
			return string(text), err
		}
	}
	p.wrapper = func(at site, file string) (string, error) {
		text, err := read(at, file)
		if err != nil {
			return "", err
		}
		return addEnvoySettings(text, limited)
	}
	return p
}

func addEnvoySettings(text string, limited bool) (string, error) {
	var envoy, settings object
	if err := yaml.Unmarshal([]byte(text), &envoy); err != nil {
		return "", err
	}
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(envoySettings, "EXT", "type.googleapis.com/envoy.extensions")), &settings); err != nil {
		return "", err
	}
	manager := find(envoy, "static_resources", "listeners", 0, "filter_chains", 0, "filters", 0, "typed_config")
	filters, _ := manager["http_filters"].([]any)
	router := filters[len(filters)-1]
	var sluice []any
	if limited {
		sluice = filters[:len(filters)-1]
	}
	manager["http_filters"] = slices.Concat([]any{settings["headers"], settings["cors"], settings["compressor"]}, sluice, []any{settings["cache"], router})
	manager["local_reply_config"] = settings["errors"]
	find(manager, "route_config")["typed_per_filter_config"] = object{"cors": settings["policy"]}
	changed, err := json.Marshal(envoy)
	return string(changed), err
}
