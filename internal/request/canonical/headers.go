package canonical

import (
	"iter"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request/headers"
)

// Header is one line of a request or a response.
type Header struct{ Name, Value string }

// Headers are the headers or trailers of a message as Envoy has them: in their order, with names in lower case,
// and with pseudo-headers such as :path.
type Headers []Header

// Get implements request.Lookup. It returns the first value, but all cookies.
func (h *Headers) Get(name string) string {
	switch name {
	case "host":
		name = ":authority"
	case "cookie":
		return h.cookies()
	}
	for i := range *h {
		if f := &(*h)[i]; f.Name == name {
			return f.Value
		}
	}
	return ""
}

func (h *Headers) cookies() string {
	lines := make([]string, 0, 1)
	for _, f := range *h {
		if f.Name == "cookie" {
			lines = append(lines, f.Value)
		}
	}
	return strings.Join(lines, "; ")
}

// All implements request.Lister.
func (h *Headers) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for _, f := range *h {
			if !strings.HasPrefix(f.Name, ":") && !yield(f.Name, f.Value) {
				return
			}
		}
	}
}

// Conflicts implements request.Repeater.
func (h *Headers) Conflicts() []string {
	if !h.mayRepeat() {
		return nil
	}
	all := make(map[string][]string, len(*h))
	for _, f := range *h {
		all[f.Name] = append(all[f.Name], f.Value)
	}
	return headers.Conflicts(all)
}

// Respelled implements headers.Speller.
func (h *Headers) Respelled(s *headers.Spellings) (names []string) {
	for i := range *h {
		if f := &(*h)[i]; s.MayHave(f.Name) {
			names = s.Append(names, f.Name, f.Value, h)
		}
	}
	return names
}

// mayRepeat reports whether two headers have the same name. Only names with the same length and last byte are compared.
// It does not compare the headers of a huge request, because that takes quadratic time.
func (h *Headers) mayRepeat() bool {
	const maxCompared = 100 // Envoy's default for max_headers_count
	if len(*h) > maxCompared {
		return true
	}
	var seen uint64
	for i := range *h {
		name := (*h)[i].Name
		if name == "" {
			continue
		}
		bit := uint64(1) << ((uint(len(name))*7 + uint(name[len(name)-1])) % 64)
		if seen&bit != 0 && slices.ContainsFunc((*h)[:i], func(f Header) bool { return f.Name == name }) && !headers.IsList(name) {
			return true
		}
		seen |= bit
	}
	return false
}

// Received returns the request that has these headers, from the client with an address.
func (h *Headers) Received(client string) Received {
	return Received{Method: h.Get(":method"), Host: h.Get(":authority"), Target: h.Get(":path"), Client: client}
}
