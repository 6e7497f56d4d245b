package proxyconfig

import (
	"embed"
	"fmt"
	"hash/crc32"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"
	"time"
)

//go:embed templates
var templates embed.FS

// exposedHeaders are those of a denial that a page may read.
const exposedHeaders = "Retry-After, Retry-After-Ms, RateLimit, RateLimit-Policy, X-RateLimit-Limit, X-RateLimit-Remaining, X-RateLimit-Reset, X-Should-Retry"

// values is a valid Config. The templates read its fields and its exported methods.
type values struct {
	Proxy *Proxy
	Limits

	Hosts          []string
	Listen, App    address
	Enforcers      []address
	Balancer       []netip.Prefix
	BalancerHeader string
	BalancerHops   int
	Origins        []string
	FailClosed     bool
	MaxConnections int
}

func (v *values) render(file string) (string, error) {
	t, err := template.New(file+".tmpl").Funcs(template.FuncMap{
		"duration": duration,
		"exposed":  func() string { return exposedHeaders },
		"join":     join,
		"ordinal":  func(index int) int { return index + 1 },
		"scalar":   scalar,
	}).ParseFS(templates, "templates/facts.tmpl", "templates/"+file+".tmpl")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = t.Execute(&text, v)
	return text.String(), err
}

// Suffix ends each name that must differ between the sites of one proxy. It is a checksum, because nginx allows only short
// names for variables.
func (v *values) Suffix() string {
	if len(v.Hosts) == 0 {
		return ""
	}
	return fmt.Sprintf("_%08x", crc32.ChecksumIEEE([]byte(v.Hosts[0]+" "+v.Listen.String())))
}

// InnerPort is where Caddy and Traefik ask themselves. Sites with names share one port, at which Host selects the domain.
// A site without a name passes its client's Host on, so it must not use that port.
func (v *values) InnerPort() int {
	if len(v.Hosts) > 0 {
		return 8078
	}
	return 8079
}

// Servers repeats the enforcers until there are three, for proxies that try each line only once. A Service leads to another
// enforcer each time.
func (v *values) Servers() []address {
	return slices.Repeat(v.Enforcers, (len(v.Enforcers)+2)/len(v.Enforcers))
}

// WaitParameter returns the end of the query of forward auth.
func (v *values) WaitParameter() string {
	if v.Wait == 0 {
		return ""
	}
	return "&wait=" + duration(v.Wait)
}

// TryTimeout returns the timeout of one call, given that without a wait. If it ended before the wait, the request would pass
// unchecked.
func (v *values) TryTimeout(withoutWait string) (string, error) {
	timeout, err := time.ParseDuration(withoutWait)
	if v.Wait > 0 {
		timeout = max(timeout, v.Wait+time.Second)
	}
	return duration(timeout), err
}

// MessageTimeout covers all tries of Envoy. Envoy reads only seconds.
func (v *values) MessageTimeout() time.Duration {
	return (4*v.Wait + 20*time.Second).Round(time.Second)
}

// DenialStatuses returns those of onDeny. It has the usual ones too, so that adding one of them needs no new file.
func (v *values) DenialStatuses() []int {
	all := slices.DeleteFunc(append([]int{400, 402, 403}, v.Statuses...), isServerError)
	slices.Sort(all)
	return slices.Compact(all)
}

// ReadsUnderscores reports whether the name of a header has one.
func (v *values) ReadsUnderscores() bool { return strings.Contains(strings.Join(v.Headers, ""), "_") }

// UsesForwardedFor reports whether the balancer has the usual header.
func (v *values) UsesForwardedFor() bool { return v.BalancerHeader == forwardedFor }

// TraefikHops returns the client's place from the end of X-Forwarded-For, behind a balancer. Traefik adds two entries itself.
func (v *values) TraefikHops() int { return max(1, v.BalancerHops) + 2 }

// AnyOrigin reports whether every page may read a denial. Such requests must have no cookies.
func (v *values) AnyOrigin() bool { return slices.Contains(v.Origins, "*") }

// OriginPattern returns a regular expression for the origins, without anchors.
func (v *values) OriginPattern() string {
	if v.AnyOrigin() {
		return ".+"
	}
	var all []string
	for _, origin := range v.Origins {
		all = append(all, regexp.QuoteMeta(origin))
	}
	return strings.Join(all, "|")
}

// duration writes one whole number and its unit, which all proxies read.
func duration(d time.Duration) string {
	if d%time.Second == 0 {
		return fmt.Sprintf("%ds", d/time.Second)
	}
	return fmt.Sprintf("%dms", (d + time.Millisecond - 1).Milliseconds())
}

// join prints the elements of a slice.
func join(separator string, list any) string {
	var all []string
	for _, element := range reflect.ValueOf(list).Seq2() {
		all = append(all, fmt.Sprint(element))
	}
	return strings.Join(all, separator)
}

// needsQuotes matches the names and addresses that YAML may read as something other than a string.
var needsQuotes = regexp.MustCompile(`(?i)^[^a-z]|:|^(y|n|yes|no|on|off|true|false|null)$`)

// scalar writes a string in YAML.
func scalar(text string) string {
	if needsQuotes.MatchString(text) {
		return strconv.Quote(text)
	}
	return text
}
