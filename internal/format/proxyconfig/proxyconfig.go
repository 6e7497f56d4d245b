// Package proxyconfig writes the configuration of a proxy for a site and its limits. It is the source of the files in
// config/proxies that kubectl sluice config can print, and make proxies checks its output with real proxies.
package proxyconfig

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/policy/capability"
)

// The default ports of an enforcer.
const httpPort, grpcPort = 8080, 8081

// Proxy is a program that can ask the enforcers.
type Proxy struct {
	Name     string // on the command line
	Title    string // in sentences
	FrontEnd *capability.FrontEnd
	Files    []string // the first is the main one

	enforcerPort  int
	asksItself    bool // on loopback
	keepsRequests bool // it can keep a connection to the application after the client has left
}

// The proxies. Don't change these values.
var (
	Nginx   = &Proxy{Name: "nginx", Title: "nginx", FrontEnd: capability.ForwardAuth, Files: []string{"nginx.conf"}, enforcerPort: httpPort, keepsRequests: true}
	HAProxy = &Proxy{Name: "haproxy", Title: "HAProxy", FrontEnd: capability.ForwardAuth, Files: []string{"haproxy.cfg", "haproxy.lua"}, enforcerPort: httpPort, keepsRequests: true}
	Caddy   = &Proxy{Name: "caddy", Title: "Caddy", FrontEnd: capability.ForwardAuth, Files: []string{"Caddyfile"}, enforcerPort: httpPort, asksItself: true}
	Traefik = &Proxy{Name: "traefik", Title: "Traefik", FrontEnd: capability.ForwardAuth, Files: []string{"traefik-dynamic.yaml", "traefik.yaml"}, enforcerPort: httpPort, asksItself: true}
	Envoy   = &Proxy{Name: "envoy", Title: "Envoy", FrontEnd: capability.ExtProc, Files: []string{"envoy-ext-proc.yaml"}, enforcerPort: grpcPort}
)

// Proxies returns all proxies.
func Proxies() []*Proxy { return []*Proxy{Nginx, HAProxy, Caddy, Traefik, Envoy} }

// Names returns the names of all proxies.
func Names() (names []string) {
	for _, p := range Proxies() {
		names = append(names, p.Name)
	}
	return names
}

// Find returns the proxy with a name, in any case.
func Find(name string) (*Proxy, error) {
	if i := slices.Index(Names(), strings.ToLower(name)); i >= 0 {
		return Proxies()[i], nil
	}
	return nil, fmt.Errorf("unknown proxy %.40q: write one of %s; docs/proxies.md has files for others", name, strings.Join(Names(), ", "))
}

// Command is a command line of kubectl sluice config.
type Command struct {
	Proxy          string
	File           string // "" for the main one
	Policy, Domain string // at most one is set
	Files          string // the path of the policies; "" for those in the cluster
	Recursive      bool
	Site           Site
}

// Site has the flags that describe a site, as the user has written them.
type Site struct {
	Hosts          []string // the site's names; none for a proxy with one site
	Listen         string   // [ADDRESS]:PORT; "" for port 80
	App            string   // HOST:PORT
	Enforcers      []string // HOST or HOST:PORT
	Balancer       []string // networks or addresses
	BalancerHeader string   // "" for X-Forwarded-For
	BalancerHops   int      // how many balancers each request passes; 0 if the user has not said so
	Origins        []string // of the pages that may read a denial, or "*"
	FailClosed     bool
	FailOpen       bool // despite Limits.DeniesUnchecked
	MaxConnections int  // to the application; 0 for any number
}

// Limits is what the limits of a domain need from the file.
type Limits struct {
	Domain       string
	Wait         time.Duration // the longest
	Statuses     []int         // of onDeny
	Headers      []string      // that expressions read
	ByAddress    bool          // a limit reads source.address
	LongRequests bool          // a limit follows requests to their end

	// DeniesUnchecked names the first enforced limit with onUnreachable: Deny, or is "". Such a limit makes the file fail closed.
	DeniesUnchecked string
}

// Config is all that decides the files of a proxy.
type Config struct {
	Site
	Limits
}

func (c *Config) failsClosed() bool { return c.FailClosed || c.DeniesUnchecked != "" && !c.FailOpen }

// Shipped returns the values of the files in config/proxies.
func Shipped() Config {
	return Config{Site{App: "app:8080", Enforcers: []string{"enforcer-1", "enforcer-2", "enforcer-3"}}, Limits{Domain: "shop"}}
}

// Write returns the text of one of the proxy's files. It fails if a value is invalid, or if the proxy cannot do what it says.
func (p *Proxy) Write(file string, c Config) (string, error) {
	if !slices.Contains(p.Files, file) {
		return "", fmt.Errorf("--file %.40q: write %s", file, strings.Join(p.Files, " or "))
	}
	v, err := p.parse(c)
	if err != nil {
		return "", err
	}
	if err := v.checkSupport(); err != nil {
		return "", err
	}
	return v.render(file)
}
