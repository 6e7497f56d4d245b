package accesslog

import "strings"

// between separates two quoted fields.
const between = `" "`

// parseEnvoy reads the default text of Envoy, or that of Istio, which has the parts in parentheses:
//
//	[START] "METHOD PATH PROTOCOL" STATUS FLAGS (DETAILS DETAILS "FAILURE") BYTES BYTES DURATION DURATION
//	"X-FORWARDED-FOR" "USER-AGENT" "X-REQUEST-ID" "HOST" "UPSTREAM" (CLUSTER ADDRESS ADDRESS CLIENT SNI ROUTE)
//
// Envoy escapes nothing, so a path or a header can contain quotes.
func (f *fields) parseEnvoy(line string) error {
	start, rest, ok := strings.Cut(line[1:], `] "`)
	if !ok {
		return errUnknown
	}
	f.format = Envoy
	f.appended = true
	if err := f.setTime(start); err != nil {
		return err
	}
	f.method, rest, _ = strings.Cut(rest, " ")
	f.target, rest, _ = strings.Cut(rest, " ")
	_, rest, _ = strings.Cut(rest, `" `)
	w := words{rest: rest}
	status := w.next()
	_ = w.next()
	third := w.next()
	if _, ok := number(third); !ok {
		f.format = Istio
		w.rest = afterFailure(w.rest)
		w.next()
	}
	w.next()
	f.setDuration(milliseconds(w.next()))
	first := strings.IndexByte(w.rest, '"')
	last := strings.LastIndexByte(w.rest, '"')
	if first == last || !f.setEnvoyHeaders(w.rest[first+1:last]) {
		return errCut
	}
	if err := f.setStatus(status); err != nil {
		return err
	}
	if f.format == Istio {
		w = words{rest: strings.TrimPrefix(w.rest[last+1:], " ")}
		_ = w.next()
		_ = w.next()
		_ = w.next()
		f.client = present(w.next())
		w.next()
		if w.cut {
			return errCut
		}
	}
	f.target = present(f.target)
	if !isMethod(f.method) { // a TCP connection, or an invalid request
		return errMessage
	}
	return nil
}

// afterFailure returns the text from the first number that follows a quote.
func afterFailure(text string) string {
	for text != "" {
		_, text, _ = strings.Cut(text, `" `)
		if text != "" && isDigit(text[0]) {
			break
		}
	}
	return text
}

// setEnvoyHeaders reads the quoted fields, and reports whether all are there. If there are too many, either the user
// agent has quotes or the format has further fields. The place of the request ID tells which.
func (f *fields) setEnvoyHeaders(text string) bool {
	forwarded, text, _ := strings.Cut(text, between)
	agent, rest, _ := strings.Cut(text, between)
	id, rest, _ := strings.Cut(rest, between)
	host, rest, ok := strings.Cut(rest, between)
	if id != "-" && !isUUID(id) {
		for strings.Contains(rest, between) {
			agent = text[:len(agent)+len(between)+len(id)]
			id = host
			host, rest, _ = strings.Cut(rest, between)
		}
	}
	f.host = present(host)
	f.addHeader(forwardedFor, forwarded)
	f.addHeader("user-agent", agent)
	f.addHeader("x-request-id", id)
	return ok
}

func isUUID(text string) bool { return len(text) == 36 && text[8] == '-' && text[23] == '-' }
