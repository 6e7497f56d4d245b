// Package proxytest runs real proxies with the files of config/proxies.
package proxytest

import (
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// Site is where one proxy process runs. The methods that return a list give pairs of old and new text for the proxy's files.
type Site struct {
	Dir       string // for its own files
	V4, V6    string // addresses for clients; V6 may be empty
	H2        string // address for HTTP/2 without TLS
	Inner     string // address at which the proxy asks itself
	App       string
	Enforcers program.Pool

	GossipKeyFile string // for the module; it needs none on loopback
}

// Host returns the address of V4, without its port.
func (at Site) Host() string {
	host, _, _ := net.SplitHostPort(at.V4) // the proxy rejects a wrong one
	return host
}

// Port returns the port of V4 and V6.
func (at Site) Port() string {
	_, port, _ := net.SplitHostPort(at.V4) // the proxy rejects a wrong one
	return port
}

// EnforcerHTTP pairs enforcer-N:8080 with the HTTP address of an enforcer.
func (at Site) EnforcerHTTP() []string {
	var pairs []string
	for i, e := range at.Enforcers {
		pairs = append(pairs, fmt.Sprintf("enforcer-%d:8080", i+1), e.HTTP)
	}
	return pairs
}

// Environment keeps the files of a proxy in its folder, and finds the libraries that hack/proxies/install.sh unpacked beside
// its program.
func (at Site) Environment(path string) []string {
	env := []string{"HOME=" + at.Dir, "XDG_CONFIG_HOME=" + at.Dir, "XDG_DATA_HOME=" + at.Dir}
	libraries, _ := filepath.Glob(filepath.Join(filepath.Dir(path), "../lib/*-linux-*"))
	if len(libraries) > 0 && strings.Contains(path, "bin/proxies/") {
		env = append(env, "LD_LIBRARY_PATH="+strings.Join(libraries, ":"))
	}
	return env
}

// shortTimeout matches the timeouts of up to a second. In Envoy's rate limit filter, max_interval also limits each try.
var shortTimeout = regexp.MustCompile(`((?i:timeout)(?: connect| server| check)?:? |max_interval: )(\d{1,3}ms|0\.\d+s|1s)\b`)

// Patient sets the short timeouts in a proxy's file to 10 s, so that a busy machine does not change what the proxy does.
func Patient(text string) string {
	return shortTimeout.ReplaceAllString(text, "${1}10s")
}
