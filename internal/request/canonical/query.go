package canonical

import (
	"iter"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Query is a raw query. Unlike url.ParseQuery it has no limit on the number of parameters,
// with which a client could hide one from limits.
type Query string

// QueryOf returns the query with some parameters.
func QueryOf(parameters map[string]string) Query {
	all := url.Values{}
	for name, value := range parameters {
		all.Set(name, value)
	}
	return Query(all.Encode())
}

// RawQuery returns the query of a request as text.
func RawQuery(query request.Lookup) string {
	switch query := query.(type) {
	case interface{ Raw() string }:
		return query.Raw()
	case request.Values:
		return QueryOf(query).Raw()
	}
	return ""
}

// Raw returns the query as it is written.
func (q Query) Raw() string { return string(q) }

func (q Query) withoutFragment() string {
	before, _ := cut(string(q), '#')
	return before
}

// Get returns the first value of a parameter, decoded. A parameter that does not parse is
// ignored.
func (q Query) Get(name string) string {
	for rest := q.withoutFragment(); rest != ""; {
		var parameter string
		parameter, rest, _ = strings.Cut(rest, "&")
		if strings.IndexByte(parameter, ';') >= 0 {
			continue
		}
		key, value, _ := strings.Cut(parameter, "=")
		if key, err := url.QueryUnescape(key); err != nil || key != name {
			continue
		}
		if value, err := url.QueryUnescape(value); err == nil {
			return value
		}
	}
	return ""
}

// Len implements request.Scanner.
func (q Query) Len() int { return len(q) }

// All lists the parameters with their first values.
func (q Query) All() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		all, _ := url.ParseQuery(q.withoutFragment())
		for name := range all {
			if !yield(name, all.Get(name)) {
				return
			}
		}
	}
}

// Equal compares the decoded parameters of two queries, and their order where a name repeats.
func (q Query) Equal(other Query) bool {
	if q == other {
		return true
	}
	a, errA := url.ParseQuery(string(q))
	b, errB := url.ParseQuery(string(other))
	return errA == nil && errB == nil && maps.EqualFunc(a, b, slices.Equal)
}
