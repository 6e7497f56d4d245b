package accesslog

import (
	"errors"
	"net/netip"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// The reasons why a line is not a request.
var (
	errMessage = errors.New("the line is a message")         // not unreadable
	errNote    = errors.New("the line is a message in JSON") // the same, but any program may have written it
	errInside  = errors.New("the JSON has a request in an unknown format")
	errSeveral = errors.New("the line has several entries: export the log with one entry on each line")
	errUnknown = errors.New("the line has no known format")
	errTime    = errors.New("the time is missing or invalid")
	errStatus  = errors.New("the status is missing or invalid")
	errJSON    = errors.New("the line is not one complete JSON object")
	errReturn  = errors.New("the line has a carriage return inside: save the log with LF or CRLF")
	errFields  = errors.New("the JSON lacks the fields of a known format")
	errCut     = errors.New("the line ends too early")

	errColumns  = errors.New("the row does not have as many columns as the heading")
	errDuration = errors.New("the duration is not a number such as 12 or 0.012")
	errTokens   = errors.New("a count of tokens is not a whole number")
	errMethod   = errors.New("the method or the request line is invalid")
)

const forwardedFor = "x-forwarded-for"

// fields are the values of one line. Its strings point into the line or into scratch.
type fields struct {
	values
	headers  canonical.Headers // an empty value means that the format has the header, but this request does not
	redacted []string          // names of headers
	scratch  []byte            // for texts with escapes
	clock    clock

	nested   [maxNesting]wrapper
	attempts int // to read a part of the current line

	custom  *fieldMap // the user's, or nil
	matched []bool    // for each of its fields, whether any line has had it
	found   names     // of all inputs if there is a map, and otherwise of the current one
	name    []byte    // of the current field

	columns   []string // from the last heading of CloudFront in the current input, or nil
	fractions bool     // a time of the current input has had a fraction above zero
}

type values struct {
	format   Format
	time     limit.Instant
	whole    bool // time has only whole seconds
	local    bool // time has no zone, and was read as UTC
	ended    bool // time is the end of the request, not its start
	duration limit.Span
	timed    bool // the line has a duration
	status   int
	usage    request.Usage

	method, host, target, client string
	route                        string // KIND/NAMESPACE/NAME

	// unsure means that the line has the combined format, but no address where that format has its client.
	unsure bool

	// appended means that X-Forwarded-For was logged after the proxy had added its peer, as in Envoy.
	appended bool

	allHeaders bool // the format has every header of the request
	noQuery    bool // the format may have dropped the query from target
}

func (f *fields) reset() {
	f.values = values{}
	f.headers = f.headers[:0]
	f.redacted = f.redacted[:0]
	f.scratch = f.scratch[:0]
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
	f.method = method
	f.target = present(strings.TrimSpace(target))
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
	f.status = int(status)
	if text != "-" && (!ok || status > 999) {
		return errStatus
	}
	return nil
}

// setRoute reads the name that Envoy Gateway gives a route, such as httproute/shop/cart/rule/0/match/0/example_com.
func (f *fields) setRoute(name string) {
	if !strings.HasPrefix(name, "httproute/") && !strings.HasPrefix(name, "grpcroute/") {
		return
	}
	_, rest, _ := strings.Cut(name, "/")
	_, rest, _ = strings.Cut(rest, "/")
	_, rest, _ = strings.Cut(rest, "/")
	if strings.HasPrefix(rest, "rule/") {
		f.route = name[:len(name)-len(rest)-1]
	}
}

// trust takes the client's address from X-Forwarded-For, as an enforcer does with --trusted-hops. It counts from the
// right, because a client can write anything on the left. It stops early at the end of the valid addresses, and
// returns the number of hops that were left then.
func (f *fields) trust(hops int) (left int) {
	trusted := hops
	if f.appended && (hops > 0 || f.client == "") {
		hops++
	}
	for i := len(f.headers) - 1; i >= 0 && hops > 0; i-- {
		if f.headers[i].Name != forwardedFor {
			continue
		}
		for list := f.headers[i].Value; list != "" && hops > 0; hops-- {
			rest, entry, _, ok := canonical.CutForwarded(list)
			if !ok {
				return min(hops, trusted)
			}
			f.client = entry
			list = rest
		}
	}
	return min(hops, trusted)
}

// namesAnother reports whether X-Forwarded-For begins with another address than that of the client.
func (f *fields) namesAnother(client netip.Addr) bool {
	first, _, _ := strings.Cut(f.headers.Get(forwardedFor), ",")
	if first == "" || first == f.client {
		return false
	}
	named, ok := canonical.Address(first)
	return ok && named != client
}

// headerName returns a name in lower case. With variable, it is part of an nginx variable, where _ stands for -.
func (f *fields) headerName(name string, variable bool) string {
	start := len(f.scratch)
	f.scratch = append(f.scratch, name...)
	lower := f.scratch[start:]
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] |= 0x20
		} else if c == '_' && variable {
			lower[i] = '-'
		}
	}
	return view(lower)
}
