package accesslog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Format is the name of a log format.
type Format string

// The formats.
const (
	Combined     Format = "combined" // also the common format, and both with more fields at the end
	IngressNginx Format = "ingress-nginx"
	NginxJSON    Format = "nginx-json"    // also of ingress-nginx
	HAProxy      Format = "haproxy"       // option httplog or httpslog
	Envoy        Format = "envoy"         // the default text
	Istio        Format = "istio"         // text or JSON
	EnvoyGateway Format = "envoy-gateway" // JSON
	Traefik      Format = "traefik"       // JSON; its default text is Combined
	Caddy        Format = "caddy"         // JSON
	ALB          Format = "aws-alb"       // AWS's Application Load Balancer
	CloudFront   Format = "cloudfront"    // standard logs, as text or JSON

	// Mapped is JSON or CSV that Options.Fields describe. It is not a value for Options.Format.
	Mapped Format = "mapped fields"
)

// Formats returns the names of all formats.
func Formats() []string {
	return []string{
		string(Combined), string(IngressNginx), string(NginxJSON), string(HAProxy),
		string(Envoy), string(Istio), string(EnvoyGateway), string(Traefik), string(Caddy), string(ALB), string(CloudFront),
	}
}

func (f Format) check() error {
	if f != "" && !slices.Contains(Formats(), string(f)) {
		return fmt.Errorf("unknown log format %q: write one of %s", f, strings.Join(Formats(), ", "))
	}
	return nil
}

// parsePlain reads a line as a proxy has written it. The first bytes tell the formats apart.
func (f *fields) parsePlain(line string) (err error) {
	f.reset()
	switch {
	case strings.IndexByte(line, '\r') >= 0: // no proxy writes one, so these are several lines
		return errReturn
	case isJSON(line):
		if f.custom != nil && f.custom.format == Mapped {
			if err = f.parseMapped(f.custom, line); !errors.Is(err, errFields) {
				return err
			}
			f.reset()
		}
		return f.parseJSON(line)
	case isEnvoy(line):
		err = f.parseEnvoy(line)
	case isALB(line):
		err = f.parseALB(line)
	case strings.HasPrefix(line, cloudFrontHeading):
		return errMessage
	case f.isCloudFront(line):
		err = f.parseCloudFront(line)
	case isMessage(line): // a message can quote a request
		return errMessage
	default:
		if err = f.parseCombined(line); err != nil && f.format == "" {
			err = f.parseHAProxy(line)
		}
	}
	if errors.Is(err, errUnknown) && isBanner(cutTimestamp(line)) {
		return errMessage
	}
	return err
}

// isJSON reports whether a line begins like an object, unlike the labels {app="web"} that some tools print.
func isJSON(line string) bool {
	return line[0] == '{' && (len(line) == 1 || !isLetter(line[1]))
}

func isEnvoy(line string) bool { return hasShape(line, "[0000-00-00T") }

// hasShape reports whether text begins like shape, in which 0 stands for any digit.
func hasShape(text, shape string) bool {
	if len(text) < len(shape) {
		return false
	}
	for i := range len(shape) {
		if text[i] != shape[i] && (shape[i] != '0' || !isDigit(text[i])) {
			return false
		}
	}
	return true
}

// isMessage reports whether a line begins like those of a proxy's error log.
func isMessage(line string) bool {
	switch line[0] {
	case '[': // Envoy, Apache
		return hasShape(line, "[0000-00-00 00:00:00.000][") || len(line) > 9 && hasShape(line[8:], " 00 00:00:00")
	case 'I', 'W', 'E', 'F': // klog, in ingress-nginx
		return hasShape(line[1:], "0000 00:00:00.")
	case '\x1b': // Traefik's colors
		return hasShape(line, "\x1b[00m0000-00-00T") || line == "\x1b[0m"
	}
	return hasShape(line, "0000/00/00 00:00:00 [") // nginx
}

// banners begin other lines that proxies and their images print. A time may come first.
var banners = []string{
	"debug\t", "info\t", "warn\t", "warning\t", "error\t", "critical\t", // Istio
	"DBG ", "INF ", "WRN ", "ERR ", `time="`, "Version check is ", "You will not be notified ", "Stats collection is ", "Help us improve ", "More details", // Traefik
	"nginx: ", "/docker-entrypoint.sh: ", "10-listen-on-ipv6-by-default.sh: ", "20-envsubst-on-templates.sh: ", "AH00",
	"-----", "NGINX Ingress controller", "Release: ", "Build: ", "Repository: ", "nginx version: ",
	"[NOTICE] ", "[WARNING] ", "[ALERT] ", // HAProxy
	"Defaulted container ", "==> ", // kubectl, tail
	"#Version:", // CloudFront
}

func isBanner(line string) bool {
	return slices.ContainsFunc(banners, func(b string) bool { return strings.HasPrefix(line, b) })
}
