package accesslog

import (
	"cmp"
	"strings"

	"github.com/sluice-dev/sluice/internal/limit"
)

// row collects the values of one line by their roles.
type row struct {
	*fieldMap
	has    [roleCount]bool // the line has such a field, even if it is empty
	values [roleCount]string
	from   [roleCount]int // the index of the field with each value
}

// parseMapped reads a line of JSON with a map. It returns errFields if the map is not meant for the line.
func (f *fields) parseMapped(m *fieldMap, line string) error {
	f.reset()
	r := row{fieldMap: m}
	s := scanner{text: line, scratch: &f.scratch, hexEscapes: true}
	f.name = f.name[:0]
	s.walk(&f.name, func(name, value string) { f.take(&r, name, value) })
	if !s.complete() {
		return errJSON
	}
	return f.setRow(&r)
}

// take adds a field to a row. Headers go straight to f. The name need not stay valid.
func (f *fields) take(r *row, name, value string) {
	indexes := r.byName[name]
	if indexes == nil && r.format == NginxJSON && strings.HasPrefix(name, "http_") {
		f.setVariable(f.headerName(name[len("http_"):], true), value)
	}
	for _, i := range indexes {
		if r.fieldMap == f.custom {
			f.matched[i] = true
		}
		role := r.fields[i].role
		r.has[role] = true
		if role == headerRole {
			f.setVariable(r.fields[i].header, value)
		} else if present(value) != "" && (r.values[role] == "" || i < r.from[role]) {
			r.values[role] = value
			r.from[role] = i
		}
	}
}

// setRow turns a complete row into a request.
func (f *fields) setRow(r *row) error {
	v := &r.values
	has := &r.has
	hasRequest := has[requestRole] || has[methodRole] || has[pathRole]
	if !has[startRole] && !has[endRole] || !hasRequest && (r.format == NginxJSON || !has[clientRole] && !has[hostRole] && !has[forwardedRole] && !has[headerRole]) {
		return errFields
	}
	if r.format == CloudFront {
		f.decodeCloudFront(r)
	}
	f.format = r.format
	f.ended = has[endRole]
	f.client = v[clientRole]
	f.host = v[hostRole]
	if err := f.setExportedTime(cmp.Or(v[startRole], v[endRole])); err != nil {
		return err
	}
	if err := f.setStatus(cmp.Or(strings.TrimSuffix(v[statusRole], ".0"), "-")); err != nil {
		return err
	}
	if text := v[durationRole]; text != "" && text != "-1" {
		f.setDuration(inUnits(text, r.fields[r.from[durationRole]].unit))
		if !f.timed && r.format == Mapped {
			return errDuration
		}
	}
	if err := f.setUsage(r); err != nil {
		return err
	}
	if has[forwardedRole] && f.headers.Get(forwardedFor) == "" {
		// Envoy and $proxy_add_x_forwarded_for append the peer. Without the PROXY protocol, the example of ingress-nginx has it only there.
		list := v[forwardedRole]
		f.addHeader(forwardedFor, list)
		f.appended = f.client == "" && r.format == NginxJSON || isHostOf(strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:]), f.client)
	}
	return f.setRowRequest(r)
}

// setUsage sets the model and its tokens. A row without any count has no usage, like a request that no model has worked on.
func (f *fields) setUsage(r *row) error {
	u := &f.usage
	u.Model = r.values[modelRole]
	for i, tokens := range [...]*int64{&u.Input, &u.CachedInput, &u.CacheWrite, &u.Output} {
		text := r.values[inputRole+role(i)]
		if text == "" {
			continue
		}
		*tokens, u.Seen = number(strings.TrimSuffix(text, ".0"))
		if !u.Seen {
			return errTokens
		}
	}
	return nil
}

// setRowRequest sets the method and the target. It prefers the request line, because a proxy may have rewritten the other fields.
func (f *fields) setRowRequest(r *row) error {
	line := r.values[requestRole]
	method := r.values[methodRole]
	path := r.values[pathRole]
	if strings.HasPrefix(line, "/") { // some logs call the path "request"
		path = line
		line = ""
	}
	if f.setRequest(line) == nil {
		return nil
	}
	f.method = method
	f.target = path
	if query := strings.TrimPrefix(r.values[queryRole], "?"); !strings.Contains(path, "?") {
		f.noQuery = !r.has[queryRole]
		if query != "" {
			start := len(f.scratch)
			f.scratch = append(append(append(f.scratch, path...), '?'), query...)
			f.target = view(f.scratch[start:])
		}
	}
	switch {
	case isMethod(method), line == "" && !r.has[methodRole] && (path != "" || !r.has[requestRole]):
		return nil
	case r.format == Mapped && (line != "" || method != ""): // the user may have named the wrong field
		return errMethod
	}
	return errMessage // a TCP connection, or an invalid request
}

// inUnits parses a number of units, with or without a fraction.
func inUnits(text string, unit limit.Span) (limit.Span, bool) {
	whole, digits, _ := strings.Cut(text, ".")
	n, ok := number(whole)
	billionths, rest := fraction(digits)
	return limit.Span(n)*unit + limit.Span(billionths)*unit/limit.Second, ok && rest == "" && n <= int64(maxDuration/unit)
}
