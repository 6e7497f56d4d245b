package accesslog

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// redacted is what Traefik and Caddy write instead of a secret.
const redacted = "REDACTED"

// object has the members of a line that mean something only together with others.
type object struct {
	start, end, duration, status string
	message                      bool   // the line has a level or a message
	nginx                        bool   // the line has remote_addr
	cloudFront                   bool   // the line has one of its names
	wrapper                      bool   // a collector has kept the original line, which is more reliable than its fields
	logger                       string // Caddy
	clientHost                   string // Traefik
}

// parseJSON reads the JSON of any proxy. Their names for a value don't overlap, so one pass also finds the format.
// Only nginx and CloudFront need a second pass, because their users choose the fields.
func (f *fields) parseJSON(line string) error {
	var o object
	s := scanner{text: line, scratch: &f.scratch}
	for key, ok := s.first(); ok; key, ok = s.next() {
		if key == "request" && s.peek() == '{' {
			f.parseCaddyRequest(&s)
		} else if value := s.scalar(); key != "" && key[0] < 'a' && key[0] != ':' {
			f.setTraefik(&o, key, value)
		} else {
			f.setMember(&o, key, value)
		}
	}
	if o.cloudFront {
		if err := f.parseMapped(cloudFrontFields, line); !errors.Is(err, errFields) {
			return err
		}
	}
	// The first pass stops at an escape that only nginx writes.
	if o.nginx && !o.message && !o.wrapper && o.start == "" || !s.complete() && strings.Contains(line, `"remote_addr"`) {
		if err := f.parseMapped(nginxFields, line); !errors.Is(err, errFields) {
			return err
		}
		f.format = ""
	}
	switch {
	case !s.complete():
		return errJSON
	case f.format == "" && o.message:
		return errNote
	case f.format == "":
		return errFields
	case f.format == Caddy && o.logger != "" && !strings.HasPrefix(o.logger, "http.log.access"):
		return errMessage // an error, which repeats the request
	}
	return f.finishJSON(&o)
}

func (f *fields) finishJSON(o *object) error {
	switch f.format {
	case Caddy:
		f.allHeaders = true
		f.ended = true
		o.start = o.end
		f.setDuration(caddyDuration(o.duration))
	case Traefik:
		nanos, ok := number(o.duration)
		f.setDuration(limit.Span(nanos), ok)
		// ClientHost is X-Forwarded-For if Traefik trusts its peer, and otherwise the peer's address.
		if f.client == "" {
			f.client = strings.TrimSpace(o.clientHost[strings.LastIndexByte(o.clientHost, ',')+1:])
		}
		if o.clientHost != "" && !isHostOf(o.clientHost, f.client) && f.headers.Get(forwardedFor) == "" {
			f.addHeader(forwardedFor, o.clientHost)
		}
	default:
		f.appended = true
		f.setDuration(milliseconds(o.duration))
	}
	if err := f.setTime(o.start); err != nil {
		return err
	}
	if err := f.setStatus(cmp.Or(o.status, "-")); err != nil {
		return err
	}
	f.host = present(f.host)
	f.target = present(f.target)
	f.client = present(f.client)
	if !isMethod(f.method) { // a TCP connection, or an invalid request
		return errMessage
	}
	return nil
}

// isHostOf reports whether an address, with or without a port, has this host.
func isHostOf(host, address string) bool {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(address, "["), host)
	return ok && (rest == "" || rest[0] == ':' || rest[0] == ']')
}

// setMember reads a member whose name begins in lower case. Where there are two names, the second is Istio's.
func (f *fields) setMember(o *object, key, value string) {
	switch key {
	case "start_time":
		o.start = value
	case "x-envoy-origin-path":
		f.target = value
		f.format = EnvoyGateway
	case "response_code":
		o.status = value
		f.format = cmp.Or(f.format, EnvoyGateway)
	case "path":
		f.target = value
	case "method":
		f.method = value
	case ":authority":
		f.host = value
	case "authority":
		f.host = value
		f.format = Istio
	case "downstream_remote_address":
		f.client = value
	case "route_name":
		f.setRoute(value)
	case forwardedFor, "x_forwarded_for":
		f.addHeader(forwardedFor, value)
	case "user-agent", "user_agent":
		f.addHeader("user-agent", value)
	case "x-request-id", "request_id":
		f.addHeader("x-request-id", value)
	case "referer", "cookie", "authorization":
		f.addHeader(key, value)
	case "level", "msg", "message":
		o.message = true
	case "log", "line":
		o.wrapper = true
	case "remote_addr":
		o.nginx = true
	case "x-edge-location", "cs-uri-stem", "c-ip":
		o.cloudFront = true
	case "logger":
		o.logger = value
	case "ts":
		o.end = value
	case "duration":
		o.duration = value
	case "status":
		o.status = value
	default:
		if name, ok := strings.CutPrefix(key, "request_"); ok && name != "" && name[0] < 'a' { // Traefik
			f.addLoggedHeader(f.headerName(name, false), value)
		} else if strings.HasPrefix(key, "x-") && !strings.HasPrefix(key, "x-envoy-") {
			f.addHeader(key, value)
		}
	}
}

func (f *fields) setTraefik(o *object, key, value string) {
	switch key {
	case "StartUTC":
		o.start = value
	case "StartLocal":
		o.start = cmp.Or(o.start, value)
	case "RequestMethod":
		f.method = value
		f.format = Traefik
	case "RequestAddr":
		f.host = value
	case "RequestHost":
		f.host = cmp.Or(f.host, value)
	case "RequestPath":
		f.target = value
	case "ClientAddr":
		f.client = value
	case "ClientHost":
		o.clientHost = value
	case "Duration":
		o.duration = value
	case "DownstreamStatus":
		o.status = value
	}
}

func (f *fields) addLoggedHeader(name, value string) {
	if value == redacted {
		f.redacted = append(f.redacted, name)
	} else {
		f.headers = append(f.headers, canonical.Header{Name: name, Value: value})
	}
}

func (f *fields) parseCaddyRequest(s *scanner) {
	for key, ok := s.first(); ok; key, ok = s.next() {
		if key == "headers" && s.peek() == '{' {
			f.parseCaddyHeaders(s)
			continue
		}
		switch value := s.scalar(); key {
		case "client_ip": // honors Caddy's trusted_proxies
			f.client = cmp.Or(value, f.client)
		case "remote_ip", "remote_addr":
			f.client = cmp.Or(f.client, value)
		case "method":
			f.method = value
			f.format = Caddy
		case "host":
			f.host = value
		case "uri":
			f.target = value
		}
	}
}

func (f *fields) parseCaddyHeaders(s *scanner) {
	for key, ok := s.first(); ok; key, ok = s.next() {
		name := f.headerName(key, false)
		if s.peek() != '[' { // a filter has replaced the list
			f.addLoggedHeader(name, s.scalar())
			continue
		}
		more := s.firstItem()
		if !more { // how older versions redact
			f.addLoggedHeader(name, redacted)
		}
		for ; more; more = s.nextItem() {
			f.addLoggedHeader(name, s.scalar())
		}
	}
}

// caddyDuration parses seconds with a fraction, which is the default, whole nanoseconds, or a text such as 1.5ms.
func caddyDuration(text string) (limit.Span, bool) {
	if n, ok := number(text); ok || text == "" {
		return limit.Span(n), ok
	}
	if d, ok := seconds(text); ok {
		return d, true
	}
	d, err := time.ParseDuration(text)
	return limit.Span(d), err == nil
}
