package recent

import (
	"maps"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/request"
)

// The bounds of one request, in numbers and in bytes.
const (
	maxHeaders    = 32
	maxParameters = 16
	maxEntries    = 16 // of all descriptors
	maxLimits     = 16

	maxName   = 64
	maxMethod = 16
	maxHost   = 100
)

// describe copies what operators may see of a request and its answer. That includes no claims and no fields of the body,
// and of cookies only the hash of the header.
func describe(req *request.Request, ans *request.Answer) *inspect.Seen {
	seen := new(inspect.Seen)
	seen.SetAnswer(ans, maxLimits)
	seen.Domain = strings.Clone(req.Domain)
	cost := int64(req.Cost)
	seen.Cost = &cost
	if h := req.HTTP; h != nil {
		seen.Method = clip(h.Method, maxMethod)
		seen.Path = path(h.Path)
		seen.Host = clip(h.Host, maxHost)
		if h.Source != "" {
			seen.Source.Address = address(h.Source)
		}
		seen.Headers = list(h.Headers, maxHeaders, clipName, value, &seen.Omitted)
		seen.Query = list(h.Query, maxParameters, segment, func(_, text string) string { return hashed(text) }, &seen.Omitted)
	}
	seen.Descriptors = descriptors(req.Descriptors, &seen.Omitted)
	return seen
}

// list returns the names and values in l. Beyond a maximum it leaves out the names that come
// first in the alphabet, as fields of an application often begin with "x-".
func list(l request.Lookup, most int, name func(string) string, value func(name, text string) string, omitted *int) map[string]string {
	lister, ok := l.(request.Lister)
	if !ok {
		return nil
	}
	all := maps.Collect(lister.All())
	names := slices.Sorted(maps.Keys(all))
	if more := len(names) - most; more > 0 {
		*omitted += more
		names = names[more:]
	}
	out := make(map[string]string, len(names))
	for _, n := range names {
		out[name(n)] = value(n, all[n])
	}
	return out
}

func clipName(name string) string { return clip(name, maxName) }

// descriptors returns the descriptors up to maxEntries entries.
func descriptors(all []request.Descriptor, omitted *int) []requestjson.Descriptor {
	var out []requestjson.Descriptor
	left := maxEntries
	for i := range all {
		n := min(left, len(all[i].Entries))
		*omitted += len(all[i].Entries) - n
		left -= n
		if n == 0 {
			continue
		}
		var d requestjson.Descriptor
		if all[i].HasCost {
			cost := int64(all[i].Cost)
			d.Cost = &cost
		}
		for _, e := range all[i].Entries[:n] {
			d.Entries = append(d.Entries, entry(e))
		}
		out = append(out, d)
	}
	return out
}

func entry(e request.Entry) requestjson.Entry {
	text := value(e.Key, e.Value)
	if e.Value == e.Key { // Envoy Gateway names its rules so
		text = clip(e.Value, maxName)
	}
	return requestjson.Entry{Key: clip(e.Key, maxName), Value: text}
}
