package jsonbody

import (
	"bytes"
	"mime"
	"net/http"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// parts parses multipart/form-data as browsers and SDKs write it, and refuses the variants that servers read
// differently. Package mime/multipart does not fit, because it blocks until the next chunk comes.
type parts struct {
	values    *values
	delimiter []byte // two dashes and the boundary, without its tail
	tail      string // see cutBoundary
	state     partState
	window    []byte // not yet consumed, because a delimiter may begin in it
	text      []byte // the current headers, or a value that is read
	name      canonical.Name
	wanted    bool
	onlyASCII bool  // the current part has another charset than UTF-8
	consumed  int64 // bytes of the body before the current step
}

type partState uint8

const (
	inPreamble partState = iota
	afterDelimiter
	inHeaders
	inContent
	inEpilogue
)

const (
	maxBoundary = 70      // as in RFC 2046
	maxHeaders  = 8 << 10 // of a part, in bytes
	windowSize  = 8 << 10
	crlf        = "\r\n"
)

// extendedParameter matches the syntax of RFC 2231, which only some servers decode, on the parameters that matter here.
var extendedParameter = regexp.MustCompile(`(?i);\s*(name|boundary|charset)\*`)

func hasExtendedParameter(header string) bool {
	return strings.Contains(header, "*") && extendedParameter.MatchString(header)
}

func newParts(v *values, boundary string, lacksQuotes bool) *parts {
	tail := ""
	if lacksQuotes {
		boundary, tail = cutBoundary(boundary)
	}
	// The first delimiter needs no line break before it.
	return &parts{values: v, delimiter: []byte("--" + boundary), tail: tail, window: []byte(crlf), consumed: -int64(len(crlf))}
}

func (m *parts) closed() bool { return m.state == inEpilogue }

func (m *parts) end() {}

func (m *parts) unread() int {
	if m.state == inHeaders || m.state == inPreamble {
		return len(m.window)
	}
	return 0
}

func (m *parts) write(p []byte) {
	for len(p) > 0 && !m.values.failed() {
		n := min(len(p), windowSize)
		m.window = append(m.window, p[:n]...)
		p = p[n:]
		rest := m.window
		for !m.values.failed() {
			consumed := m.step(rest)
			if consumed == 0 {
				break
			}
			rest = rest[consumed:]
			m.consumed += int64(consumed)
		}
		m.window = append(m.window[:0], rest...)
	}
}

// step returns how many bytes it has consumed, or 0 if it needs more.
func (m *parts) step(p []byte) int {
	switch m.state {
	case inEpilogue:
		if len(bytes.TrimLeft(p, " \t\r\n")) > 0 {
			m.values.fail(http.StatusBadRequest, "The form has data after its last boundary. Send nothing after it.")
		}
		return len(p)
	case afterDelimiter:
		return m.endDelimiter(p)
	}
	at := bytes.Index(p, m.delimiter)
	if at < 0 {
		n := max(0, len(p)-len(crlf)-len(m.delimiter))
		m.read(p[:n])
		return n
	}
	part, ownLine := bytes.CutSuffix(p[:at], []byte(crlf))
	m.read(part)
	switch {
	case !ownLine, m.state == inHeaders:
		m.values.fail(http.StatusBadRequest, strayBoundary)
	case m.wanted && m.onlyASCII && !isASCII(m.text):
		m.values.endValue(m.name, m.rejectAsEncoded)
	case m.wanted:
		m.values.endValue(m.name, func(f *field) { m.values.addFromBody(f, string(m.text)) })
	}
	m.state = afterDelimiter
	return at + len(m.delimiter)
}

const strayBoundary = "The form has its boundary within a part. Use a long, random boundary of letters and digits, and end lines with CRLF."

func (m *parts) endDelimiter(p []byte) int {
	n := len(m.tail) + len(crlf)
	if len(p) < n {
		return 0
	}
	switch string(p[:n]) {
	case m.tail + "--":
		m.state = inEpilogue
	case m.tail + crlf:
		m.state = inHeaders
		m.text = m.text[:0]
		m.wanted = false
	default:
		m.values.fail(http.StatusBadRequest, strayBoundary)
	}
	return n
}

// read continues the current part.
func (m *parts) read(p []byte) {
	if m.state == inPreamble && bytes.IndexByte(p, ':') >= 0 { // Django reads it as a part
		m.values.fail(http.StatusBadRequest, "The form has a header before its first boundary. Begin it with the boundary.")
	}
	if m.state == inHeaders {
		const blankLine = crlf + crlf
		before := len(m.text)
		m.text = keep(m.text, p, maxHeaders)
		from := max(0, before-len(blankLine))
		at := bytes.Index(m.text[from:], []byte(blankLine))
		if at < 0 {
			if len(m.text) > maxHeaders {
				m.values.fail(http.StatusBadRequest, "A part of the form has more than 8 KiB of headers. Send shorter ones.")
			}
			return
		}
		n := from + at + len(blankLine) - before
		m.endHeaders(string(m.text[:from+at]), m.consumed+int64(n))
		m.state = inContent
		m.text = m.text[:0]
		p = p[n:]
	}
	if m.wanted {
		m.text = keep(m.text, p, MaxValue)
	}
	if m.wanted && len(m.text) > MaxValue {
		m.values.each(m.name, m.values.rejectAsTooLong)
	}
}

// endHeaders begins the content of a part, at an offset of the body.
func (m *parts) endHeaders(headers string, at int64) {
	name, encoding, ok := parseHeaders(headers)
	if !ok {
		m.values.fail(http.StatusBadRequest, `A part of the form has unclear headers. Send one Content-Disposition: form-data; name="…".`)
		return
	}
	m.name = m.name.Respell([]byte(strings.ReplaceAll(name, `\`, "")), true) // some servers take each backslash for an escape
	if encoding == isForeign {
		m.values.each(m.name, m.rejectAsEncoded)
		return
	}
	m.wanted = m.values.beginValue(m.name, []byte(name), at)
	if m.wanted && mayBeFile.MatchString(headers) {
		m.values.each(m.name, m.values.doubt)
	}
	m.onlyASCII = encoding == extendsASCII
}

func (m *parts) rejectAsEncoded(f *field) { m.values.reject(f, notPlain) }

// mayBeFile matches the headers of a part that some servers keep apart from the fields.
var mayBeFile = regexp.MustCompile(`(?i);\s*filename|application/octet-stream`)

var nameParameter = regexp.MustCompile(`(?i)[;\s]name\s*=`)

// isUnclear reports whether servers may find different names in a Content-Disposition. They differ in escapes, and PHP
// also knows single quotes. Both can hide another name.
func isUnclear(name, header string) bool {
	hides := strings.ContainsAny(header, `'\`) && len(nameParameter.FindAllStringIndex(header, 2)) > 1
	return hides || strings.HasPrefix(name, "'")
}

// unquotedBoundary matches a Content-Type of many handwritten clients, whose boundary needs quotes because it has separators.
var unquotedBoundary = regexp.MustCompile(`(?i)^(multipart/form-data\s*;[^"]*\bboundary=)([\w+.` + separators + `-]+)(\s*(?:;[^"]*)?)$`)

const separators = "/:=?"

// cutBoundary splits an unquoted boundary where some servers stop reading it, such as Werkzeug. They must not find other
// parts, so the head may not occur in a form without the tail. If a boundary begins with a separator, they find no parts.
func cutBoundary(boundary string) (head, tail string) {
	rest := strings.TrimLeft(boundary, separators)
	if at := strings.IndexAny(rest, separators); at >= 0 {
		tail = rest[at:]
	}
	return strings.TrimSuffix(boundary, tail), tail
}

// isClearBoundary reports whether all servers find this boundary in a Content-Type. Some search the header for the first or
// the last "boundary=", even within quotes. They also differ in the quotes, escapes and spaces that they remove.
func isClearBoundary(boundary, header string) bool {
	plain := !strings.ContainsAny(boundary, `%"'<`) && !strings.Contains(header, `\`) && strings.TrimSpace(boundary) == boundary
	return plain && boundary != "" && len(boundary) <= maxBoundary && strings.Count(strings.ToLower(header), "boundary=") == 1
}

// parseHeaders returns the name of a part, and how some servers would decode its content.
func parseHeaders(headers string) (name string, encoding charset, ok bool) {
	for line := range strings.SplitSeq(headers, crlf) {
		key, value, found := strings.Cut(line, ":")
		if !found || strings.ContainsAny(key, " \t") || strings.ContainsAny(line, crlf) {
			return "", 0, false
		}
		switch strings.ToLower(key) {
		case "content-disposition":
			kind, params, err := mime.ParseMediaType(value)
			if ok || err != nil || kind != "form-data" || hasExtendedParameter(value) || isUnclear(params["name"], value) {
				return "", 0, false
			}
			name = params["name"]
			ok = true
		case "content-type":
			_, params, err := mime.ParseMediaType(value)
			encoding = max(encoding, charsetOf(params["charset"]))
			if err != nil || hasExtendedParameter(value) {
				encoding = isForeign
			}
		case "content-transfer-encoding":
			// Java's clients label plain text as 8bit or binary, which changes nothing.
			value = strings.ToLower(strings.TrimSpace(value))
			if value != "7bit" && value != "8bit" && value != "binary" {
				encoding = isForeign
			}
		}
	}
	return name, encoding, ok
}
