package proxyconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file admits only values that are plain text in the syntax of every proxy.

const forwardedFor = "X-Forwarded-For"

var (
	plainName   = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9._-]{0,399}$`)
	plainHeader = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9-]{0,99}$`)
	plainScheme = regexp.MustCompile(`^[a-z][a-z-]{0,29}$`) // mobile apps have their own
)

// address has a name or an IP address. The Host of a listener may be "".
type address struct {
	Host string
	Port int
}

func (a address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(a.Port)) }

func (p *Proxy) parse(c Config) (*values, error) {
	v := &values{Proxy: p, Limits: c.Limits, BalancerHops: c.BalancerHops, FailClosed: c.failsClosed(), MaxConnections: c.MaxConnections}
	var errs []error
	check := func(valid bool, field, value, remedy string) {
		if !valid {
			errs = append(errs, fmt.Errorf("%s %.100q: %s", field, value, remedy))
		}
	}
	check(plainName.MatchString(strings.ReplaceAll(c.Domain, "/", "")), "spec.domain", c.Domain, "use only letters, digits, dots, slashes, hyphens and underscores")
	if c.FailClosed && c.FailOpen {
		errs = append(errs, errors.New("--fail-closed and --fail-open contradict each other: remove one of them"))
	}
	check(c.MaxConnections >= 0, "--max-connections", strconv.Itoa(c.MaxConnections), "write a positive number, such as twice the application's workers")

	for _, host := range c.Hosts {
		check(plainName.MatchString(strings.TrimPrefix(host, "*.")), "--host", host, "write a name without a scheme or a port, such as shop.example or *.shop.example")
		v.Hosts = append(v.Hosts, strings.ToLower(host))
	}

	var ok bool
	v.Listen, ok = parseListener(cmp.Or(c.Listen, ":80"))
	check(ok, "--listen", c.Listen, "write a port, or an IP address and a port, such as 127.0.0.1:8000")
	v.App, ok = parseServer(c.App, 80)
	check(ok, "--app", c.App, "write the host and the port of a server with plain HTTP, such as app:8080")
	check(len(c.Enforcers) > 0, "--enforcers", "", "write at least one")
	for _, text := range c.Enforcers {
		enforcer, ok := parseServer(text, p.enforcerPort)
		check(ok, "--enforcers", text, fmt.Sprintf("write a host and a port, such as 10.0.0.5:%d; for TLS, see docs/proxies/credentials.md", p.enforcerPort))
		v.Enforcers = append(v.Enforcers, enforcer)
	}

	for _, text := range c.Balancer {
		network, ok := parseNetwork(strings.TrimSpace(text))
		check(ok, "--balancer", text, "write a network or an IP address, such as 10.0.0.0/24")
		check(!ok || network.Bits() > 0, "--balancer", text, "every client could then choose its address: write only the balancer's networks")
		v.Balancer = append(v.Balancer, network)
	}
	check(c.BalancerHops == 0 || c.BalancerHops > 0 && len(c.Balancer) > 0, "--balancer-hops", strconv.Itoa(c.BalancerHops), "write 1 or more, and add --balancer")
	v.BalancerHeader = forwardedFor // nginx reads all lines of this header only if it is spelled like this
	if header := c.BalancerHeader; header != "" {
		hasAddresses := plainHeader.MatchString(header) && !slices.Contains([]string{"forwarded", "cloudfront-viewer-address"}, strings.ToLower(header))
		check(hasAddresses, "--balancer-header", header, "write a header with plain addresses, such as X-Forwarded-For or CF-Connecting-IP")
		check(len(c.Balancer) > 0, "--balancer-header", header, "add --balancer with the networks that may set it")
		if !strings.EqualFold(header, forwardedFor) {
			v.BalancerHeader = header
		}
	}

	for _, text := range c.Origins {
		origin, ok := parseOrigin(text)
		check(ok, "--cors-origin", text, "write a scheme and a host without a path or a wildcard, such as https://shop.example, or only *")
		v.Origins = append(v.Origins, origin)
	}
	check(len(v.Origins) == 1 || !slices.Contains(v.Origins, "*"), "--cors-origin", "*", "write either * or a list of origins")
	return v, errors.Join(errs...)
}

func isIP(text string) bool {
	ip, err := netip.ParseAddr(text)
	return err == nil && ip.Zone() == "" // a zone is free text
}

func parsePort(text string) (int, bool) {
	port, err := strconv.ParseUint(text, 10, 16)
	return int(port), err == nil && port > 0
}

func parseListener(text string) (address, bool) {
	host, portText, err := net.SplitHostPort(text)
	if err != nil {
		portText = text
	}
	port, ok := parsePort(portText)
	return address{host, port}, ok && (host == "" || isIP(host))
}

// parseAddress reads a host with an optional port.
func parseAddress(text string, defaultPort int) (address, bool) {
	host, portText, err := net.SplitHostPort(text)
	port, ok := parsePort(portText)
	if err != nil {
		host = strings.Trim(text, "[]")
		port = defaultPort
		ok = true
	}
	isName := plainName.MatchString(host) && strings.Trim(host, "0123456789.") != "" // not a port alone
	return address{host, port}, ok && (isName || isIP(host))
}

// parseServer also accepts a URL without a path.
func parseServer(text string, defaultPort int) (address, bool) {
	text = strings.TrimPrefix(strings.TrimSpace(text), "http://")
	return parseAddress(strings.TrimSuffix(text, "/"), defaultPort)
}

func parseNetwork(text string) (netip.Prefix, bool) {
	if isIP(text) {
		ip := netip.MustParseAddr(text).Unmap()
		return netip.PrefixFrom(ip, ip.BitLen()), true
	}
	network, err := netip.ParsePrefix(text)
	return network.Masked(), err == nil && !network.Addr().Is4In6()
}

// parseOrigin returns an origin as browsers send it: in lower case, and without a default port.
func parseOrigin(text string) (string, bool) {
	text = strings.ToLower(strings.TrimSpace(text))
	if text == "*" {
		return text, true
	}
	scheme, rest, _ := strings.Cut(strings.TrimSuffix(text, "/"), "://")
	defaultPort := map[string]int{"http": 80, "https": 443}[scheme]
	host, ok := parseAddress(rest, defaultPort)
	return scheme + "://" + strings.TrimSuffix(host.String(), fmt.Sprint(":", defaultPort)), ok && plainScheme.MatchString(scheme)
}
