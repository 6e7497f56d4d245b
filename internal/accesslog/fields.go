package accesslog

import (
	"errors"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/limit"
	"github.com/sluice-dev/sluice/internal/canonical"
)

// The reasons why a line is no request.
var (
	errMessage = errors.New("the line is a message") // not unreadable
	errUnknown = errors.New("the line has no known format")
	errTime    = errors.New("the time is missing or invalid")
	errStatus  = errors.New("the status is missing or invalid")
	errCut     = errors.New("the line ends too early")
)

const forwardedFor = "x-forwarded-for"

// fields are the values of one line. Its strings point into the line or into scratch.
type fields struct {
	values
	headers  canonical.Headers // an empty value means that the format has the header, but this request does not
	redacted []string          // names of headers
	scratch  []byte            // for texts with escapes
	clock    clock
}

type values struct {
	format   Format
	time     limit.Instant
	whole    bool       // time has only whole seconds
	duration limit.Span // from the start of the request to time
	status   int

	method, host, target, client string
	route                        string // KIND/NAMESPACE/NAME

	// appended means that X-Forwarded-For was logged after the proxy had added its peer, as in Envoy.
	appended bool
}

func (f *fields) reset() {
	f.values, f.headers, f.redacted, f.scratch = values{}, f.headers[:0], f.redacted[:0], f.scratch[:0]
}

// addHeader adds a header with a name in lower case. Proxies write "-" for a missing one.
func (f *fields) addHeader(name, value string) {
	f.headers = append(f.headers, canonical.Header{Name: name, Value: present(value)})
}

func present(value string) string {
	if value == "-" {
		return ""
	}
	return value
}

// setRequest reads a request line such as "GET / HTTP/1.1". Anything else, such as a TLS handshake on a plain port,
// never reaches an enforcer.
func (f *fields) setRequest(line string) error {
	method, target, _ := strings.Cut(line, " ")
	if i := strings.LastIndexByte(target, ' '); i >= 0 && strings.HasPrefix(target[i+1:], "HTTP/") {
		target = target[:i]
	}
	f.method, f.target = method, present(strings.TrimSpace(target))
	if !isMethod(method) || target == "" {
		return errMessage
	}
	return nil
}

func isMethod(text string) bool {
	for i := range len(text) {
		if c := text[i]; !isLetter(c) && (i == 0 || c != '-' && c != '_') {
			return false
		}
	}
	return text != ""
}

func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
func isDigit(c byte) bool  { return '0' <= c && c <= '9' }

func (f *fields) setStatus(text string) error {
	status, ok := number(text)
	if f.status = int(status); text != "-" && (!ok || status > 999) {
		return errStatus
	}
	return nil
}

// trust takes the client's address from X-Forwarded-For, as Envoy does with xff_num_trusted_hops. It counts from the
// right, because a client can write anything on the left. If the list is too short, the logged address stays.
// It reports whether it has found an address.
func (f *fields) trust(hops int) bool {
	if hops == 0 && (f.client != "" || !f.appended) {
		return false
	}
	if f.appended {
		hops++
	}
	for i := len(f.headers) - 1; i >= 0; i-- {
		if f.headers[i].Name != forwardedFor {
			continue
		}
		for list := f.headers[i].Value; list != ""; {
			comma := strings.LastIndexByte(list, ',')
			if hops--; hops == 0 {
				address := strings.TrimSpace(list[comma+1:])
				_, ok := canonical.Address(address)
				if ok {
					f.client = address
				}
				return ok
			}
			list = list[:max(comma, 0)]
		}
	}
	return false
}
