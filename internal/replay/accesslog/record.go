package accesslog

import (
	"encoding/binary"
	"strings"
	"unsafe"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// view returns b as a string without a copy. The string is valid until b changes.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) } //nolint:gosec // spares an allocation for each line

// appendRecord appends the compact form in which a request is sorted: its numbers, its texts with their lengths, and
// its headers up to the end.
func appendRecord(b []byte, f *fields, file, line int) []byte {
	for _, n := range [...]int64{int64(f.duration), int64(file), int64(line), int64(f.status)} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	b = appendUsage(b, &f.usage)
	for _, text := range [...]string{f.method, f.host, f.target, f.client, f.route} {
		b = appendText(b, text)
	}
	for _, h := range f.headers {
		if h.Value != "" {
			b = appendText(appendText(b, h.Name), h.Value)
		}
	}
	return b
}

// appendUsage takes only one byte for a request without usage.
func appendUsage(b []byte, u *request.Usage) []byte {
	if !u.Seen {
		return append(b, 0)
	}
	for _, n := range [...]int64{1, u.Input, u.CachedInput, u.CacheWrite, u.Output} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return appendText(b, u.Model)
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// maxRoutes is the highest number of routes that a decoder keeps.
const maxRoutes = 4096

// decoder turns records into an Entry.
type decoder struct {
	entry   Entry
	headers canonical.Headers
	query   canonical.Query
	routes  map[string]*request.Route
	rest    []byte // of the record
}

func (d *decoder) decode(at limit.Instant, record []byte, inputs []input) *Entry {
	d.rest = record
	e := &d.entry
	e.Time = at
	e.Duration = limit.Span(d.number())
	e.File = inputs[d.number()].name
	e.Line = int(d.number())
	e.Status = int(d.number())
	e.Usage = request.Usage{Seen: d.number() == 1, Final: true}
	if u := &e.Usage; u.Seen {
		for _, tokens := range [...]*int64{&u.Input, &u.CachedInput, &u.CacheWrite, &u.Output} {
			*tokens = int64(d.number())
		}
		u.Model = d.text()
	}
	received := canonical.Received{Method: d.text(), Host: d.text(), Target: d.text(), Client: d.text()}
	e.HTTP = request.HTTP{Route: d.route(d.text()), Headers: &d.headers, Query: &d.query}
	d.query, _ = received.Describe(&e.HTTP) // a malformed escape stays in the path as text
	d.headers = d.headers[:0]
	for len(d.rest) > 0 {
		d.headers = append(d.headers, canonical.Header{Name: d.text(), Value: d.text()})
	}
	if received.Host != "" {
		d.headers = append(d.headers, canonical.Header{Name: ":authority", Value: received.Host})
	}
	return e
}

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) text() string {
	n := d.number()
	text := view(d.rest[:n])
	d.rest = d.rest[n:]
	return text
}

// route returns the route for KIND/NAMESPACE/NAME, or nil for "".
func (d *decoder) route(path string) *request.Route {
	if path == "" {
		return nil
	}
	if route, ok := d.routes[path]; ok {
		return route
	}
	if d.routes == nil || len(d.routes) == maxRoutes {
		d.routes = map[string]*request.Route{}
	}
	path = strings.Clone(path)
	route, _ := request.ParseRoute(request.RoutePrefix + ":" + path)
	d.routes[path] = request.NewRoute(route)
	return d.routes[path]
}
