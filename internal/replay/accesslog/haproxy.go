package accesslog

import (
	"strconv"
	"strings"
)

const (
	haproxyLayout = "02/Jan/2006:15:04:05.000"

	// truncatedFrom is the length from which HAProxy may have truncated a line. Its default is 1,024 bytes, which includes a
	// syslog header that may be gone by now.
	truncatedFrom = 900

	// capturePrefix and a number from 0 name a captured request header in a map of fields. The log has only their values.
	capturePrefix = "capture."
)

// parseHAProxy reads the formats of option httplog and option httpslog, after any prefix:
//
//	ADDRESS:PORT [START] FRONTEND BACKEND/SERVER TR/Tw/Tc/Tr/Ta STATUS … {REQUEST HEADERS} {RESPONSE HEADERS} "REQUEST" …
//
// HAProxy escapes quotes and braces in all values, so the first quote begins the request.
func (f *fields) parseHAProxy(line string) error {
	peer, start, rest := cutHAProxyTime(line)
	port := strings.LastIndexByte(peer, ':') // an IPv6 address has no brackets
	if port < 0 {
		return errUnknown
	}
	middle, request, quoted := strings.Cut(rest, ` "`)
	total, status, isHTTP := haproxyTimers(middle)
	request, _, closed := strings.Cut(request, `"`)
	switch {
	case !isHTTP && strings.Contains(rest, "/") && !strings.Contains(rest, `"`) && !mentionsRequest(rest):
		return errMessage // a TCP connection, or a failed handshake
	case !isHTTP, strings.Contains(middle, `"`), closed && request == "": // perhaps quoted by an exporter
		return errUnknown
	case !quoted, !closed && len(line) < truncatedFrom:
		return errCut
	}
	f.format = HAProxy
	f.client = present(peer[:port])
	if err := f.setLocalTime(start); err != nil {
		return err
	}
	f.setDuration(milliseconds(total))                            // with option logasap it begins with +, and is too short to use
	if err := f.setStatus(status); err != nil && status != "-1" { // the client left before a response
		return err
	}
	if err := f.setRequest(f.unescapeHAProxy(request)); err != nil { // <BADREQ>
		return err
	}
	if f.custom != nil && f.custom.format == HAProxy {
		f.setCaptures(middle)
	}
	return nil
}

// cutHAProxyTime returns the first time in HAProxy's layout, the word before it, and the text after it.
func cutHAProxyTime(line string) (peer, start, rest string) {
	for at := 0; ; {
		i := strings.Index(line[at:], " [")
		if i < 0 {
			return "", "", ""
		}
		at += i + len(" [")
		rest = line[at:]
		if hasShape(rest, "00/") && hasShape(rest[min(len("02/Jan"), len(rest)):], "/0000:00:00:00.000] ") {
			return lastWord(line[:at-len(" [")]), rest[:len(haproxyLayout)], rest[len(haproxyLayout)+len("] "):]
		}
	}
}

// haproxyTimers finds the first word with five timers. It returns the last timer and the next word.
func haproxyTimers(text string) (total, status string, ok bool) {
	for text != "" {
		var word string
		word, text, _ = strings.Cut(text, " ")
		if strings.Count(word, "/") == 4 {
			status, _, _ = strings.Cut(text, " ")
			// The first such word of option tcplog counts connections. It is followed by the lengths of two queues.
			return word[strings.LastIndexByte(word, '/')+1:], status, !strings.Contains(status, "/")
		}
	}
	return "", "", false
}

// setCaptures reads the captured request headers that the user has named.
func (f *fields) setCaptures(text string) {
	_, text, ok := strings.Cut(text, " {")
	if !ok {
		return
	}
	text, _, _ = strings.Cut(text, "}")
	r := row{fieldMap: f.custom}
	for i := 0; ok; i++ {
		var value string
		value, text, ok = strings.Cut(text, "|")
		f.name = strconv.AppendInt(append(f.name[:0], capturePrefix...), int64(i), 10)
		f.found.add(view(f.name))
		f.take(&r, view(f.name), f.unescapeHAProxy(value))
	}
	if r.values[clientRole] != "" {
		f.client = r.values[clientRole]
	}
	f.host = r.values[hostRole]
	if r.has[forwardedRole] {
		f.addHeader(forwardedFor, r.values[forwardedRole])
	}
}

// unescapeHAProxy decodes escapes such as #22.
func (f *fields) unescapeHAProxy(text string) string {
	if strings.IndexByte(text, '#') < 0 {
		return text
	}
	start := len(f.scratch)
	for text != "" {
		c := text[0]
		size := 1
		if decoded, ok := hexByte(text[1:]); c == '#' && ok {
			c = decoded
			size = len("#22")
		}
		f.scratch = append(f.scratch, c)
		text = text[size:]
	}
	return view(f.scratch[start:])
}

// hexByte decodes the two hexadecimal digits that begin a text. Proxies write them in upper case.
func hexByte(text string) (byte, bool) {
	const digits = "0123456789ABCDEF"
	if len(text) < 2 {
		return 0, false
	}
	high, low := strings.IndexByte(digits, text[0]), strings.IndexByte(digits, text[1])
	return byte(high<<4 | low), high >= 0 && low >= 0
}
