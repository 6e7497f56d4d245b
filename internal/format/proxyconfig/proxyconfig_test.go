package proxyconfig

import (
	"os"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

func TestTheShippedFilesAreTheOutput(t *testing.T) {
	for _, p := range Proxies() {
		for _, file := range p.Files {
			got, err := p.Write(file, Shipped())
			if err != nil {
				t.Fatal(err)
			}
			if shipped, _ := os.ReadFile("../../../config/proxies/" + file); string(shipped) != got {
				t.Errorf("config/proxies/%s differs: edit its template, and run make docs", file)
			}
		}
	}
}

type change = func(*Config)

func write(p *Proxy, edit change) (string, error) {
	c := Shipped()
	edit(&c)
	return p.Write(p.Files[0], c)
}

func TestValuesAreWrittenAsEachProxyReadsThem(t *testing.T) {
	for _, c := range []struct {
		proxy *Proxy
		edit  change
		want  string
	}{
		{Nginx, func(c *Config) { c.App = "http://web/" }, "server web:80;"},
		{Nginx, func(c *Config) { c.Listen = "8000" }, "listen [::]:8000;"},
		{Nginx, func(c *Config) { c.Listen = "[::1]:8000" }, "listen [::1]:8000;"},
		{Nginx, func(c *Config) { c.Enforcers = []string{"fd00::1"} }, strings.Repeat("  server [fd00::1]:8080 max_fails=0;\n", 3)},
		{Nginx, func(c *Config) { c.Wait = 1500 * time.Millisecond }, "&wait=1500ms;\n    proxy_read_timeout 2500ms;"},
		{Nginx, func(c *Config) { c.Statuses = []int{418} }, "return 418 $sluice_body"},
		{Nginx, func(c *Config) { c.Headers = []string{"api_key"} }, "underscores_in_headers on;"},
		{Nginx, func(c *Config) { c.Balancer = []string{"10.1.2.3/8", " 192.0.2.1"} }, "10.0.0.0/8;\n  set_real_ip_from 192.0.2.1/32;"},
		{Nginx, func(c *Config) { c.Origins = []string{"https://Shop.example:443/", "app://b:80"} }, `^(https://shop\.example|app://b:80)$`},
		{Nginx, func(c *Config) { c.Hosts = []string{"A.example", "*.b.example"} }, "server_name a.example *.b.example;"},
		{Caddy, func(c *Config) { c.Hosts = []string{"a", "b"} }, "\nhttp://a:80 http://b:80 {"},
		{Caddy, func(c *Config) { c.Balancer = []string{"10.1.2.3/8", "::1"} }, "&hops=1&balancers=10.0.0.0/8,::1/128\n"},
		{Caddy, func(c *Config) { c.Balancer = []string{"::1"} }, `X-Forwarded-For "{header.X-Forwarded-For}, {remote_host}"`},
		{HAProxy, func(c *Config) { c.Wait = time.Minute }, "timeout server 61s"},
		{HAProxy, func(*Config) {}, "global\n  .if version_atleast(3.1.2)\n  tune.lua.bool-sample-conversion "}, // it must precede lua-load
		{Caddy, func(c *Config) { c.Wait = time.Second }, "response_header_timeout 6s"},
		{Caddy, func(c *Config) { c.Wait = time.Minute }, "response_header_timeout 61s"},
		{Traefik, func(c *Config) { c.Wait = traefikWait }, "responseHeaderTimeout: 29s"},
		{Envoy, func(c *Config) { c.Wait = 300 * time.Millisecond }, "message_timeout: 21s"},
		{Envoy, func(c *Config) { c.Domain = "no" }, `value: "no"`},
		{Envoy, func(c *Config) { c.LongRequests = true }, "{cluster: app, timeout: 0s}"},
	} {
		if got, err := write(c.proxy, c.edit); !strings.Contains(got, c.want) {
			t.Errorf("the file of %s lacks %q: %v", c.proxy.Name, c.want, err)
		}
	}
}

func TestARefusalNamesItsCause(t *testing.T) {
	behind := func(header string) change {
		return func(c *Config) {
			c.Balancer = []string{"10.0.0.1"}
			c.BalancerHeader = header
		}
	}
	for _, c := range []struct {
		proxy *Proxy
		edit  change
		want  string
	}{
		{Nginx, func(c *Config) { c.App = "https://web" }, "plain HTTP"},
		{Nginx, func(c *Config) { c.App = "8000" }, "--app"},
		{Nginx, func(c *Config) { c.App = "web:65536" }, "--app"},
		{Nginx, func(c *Config) { c.Balancer = []string{"0.0.0.0/0"} }, "every client"},
		{Nginx, func(c *Config) { c.BalancerHeader = "X-Real-IP" }, "add --balancer"},
		{Nginx, behind("Forwarded"), "plain addresses"},
		{Nginx, func(c *Config) { c.Origins = []string{"shop.example"} }, "a scheme"},
		{Nginx, func(c *Config) { c.Origins = []string{"*", "https://a"} }, "either"},
		{Nginx, func(c *Config) { c.Headers = []string{"api.key"} }, "nginx drops"},
		{Nginx, func(c *Config) { c.MaxConnections = -1 }, "positive"},
		{Nginx, func(c *Config) { c.Hosts = []string{"https://a"} }, "without a scheme"},
		{HAProxy, func(c *Config) { c.Hosts = []string{"a"} }, "haproxy.md#several-sites"},
		{Caddy, func(c *Config) { c.MaxConnections = 40 }, "use nginx or haproxy"},
		{Caddy, func(c *Config) { c.Domain = "team/shop" }, "write a dot"},
		{Caddy, func(c *Config) { c.Listen = "8079" }, "asks itself"},
		{Traefik, func(c *Config) { c.Balancer = []string{"10.0.0.1", "192.0.2.1"} }, "add --balancer-hops"},
		{Envoy, func(c *Config) { c.Headers = []string{"transfer-encoding"} }, "keep to themselves"},
		{Traefik, behind("X-Real-IP"), "reads only X-Forwarded-For"},
		{Traefik, func(c *Config) { c.Wait = 30 * time.Second }, "at most 28s"},
	} {
		if _, err := write(c.proxy, c.edit); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got the error %v, want one with %q", c.proxy.Name, err, c.want)
		}
	}
}

// syntaxOf returns the characters of a file with which a value could leave its place.
func syntaxOf(text string) string {
	return strings.Map(func(r rune) rune {
		if strings.ContainsRune(" \t\r\n;{}#$'`,&|()", r) {
			return r
		}
		return -1
	}, text)
}

func FuzzValuesStayText(f *testing.F) {
	for _, text := range []string{"a", "a;b", "a\nb", "{env.HOME}", "$host", `a"`, "a`", "fe80::1%a;b", "[fe80::1%a b]:80", "[::1]:80", "::/1", "a #"} {
		f.Add(text)
	}
	fields := map[string]func(*Config, string){ // by a valid value
		"shop":       func(c *Config, text string) { c.Domain = text },
		"web:80":     func(c *Config, text string) { c.App = text },
		"sluice":     func(c *Config, text string) { c.Enforcers = []string{text} },
		"10.0.0.0/8": func(c *Config, text string) { c.Balancer = []string{text} },
		"a.example":  func(c *Config, text string) { c.Origins = []string{"https://" + text} },
		"b.example":  func(c *Config, text string) { c.Hosts = []string{text} },
		"Ip": func(c *Config, text string) {
			c.Balancer = []string{"::1"}
			c.BalancerHeader = "Client-" + text
		},
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, p := range Proxies() {
			for valid, set := range fields {
				got, err := write(p, func(c *Config) { set(c, text) })
				if err != nil {
					continue
				}
				usual, _ := write(p, func(c *Config) { set(c, valid) })
				if syntaxOf(got) != syntaxOf(usual) || strings.Contains(text, `"`) {
					t.Errorf("%q in place of %q changes the syntax for %s", text, valid, p.Name)
				}
				if _, err := yaml.YAMLToJSONStrict([]byte(got)); err != nil && strings.HasSuffix(p.Files[0], ".yaml") {
					t.Errorf("%q in place of %q for %s: %v", text, valid, p.Name, err)
				}
			}
		}
	})
}
