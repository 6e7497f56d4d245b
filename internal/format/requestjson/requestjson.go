// Package requestjson reads requests in JSON. Applications send them to check their limits, and
// operators send them to find out why a request is denied.
package requestjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/claims"
)

// Request is a request in JSON. All fields are optional. A missing text is "", and a missing Cost
// means 1. An application can write each field as it has it. Fill converts the fields to the
// canonical form that limits read, the same as for the calls of proxies.
type Request struct {
	Method string `json:"method,omitempty"`

	// Path may be decoded or as the client sent it, and may be a whole URL. Parameters after a
	// '?' are added to those of Query. If both have the same name, Query has priority.
	Path string `json:"path,omitempty"`

	Host  string            `json:"host,omitempty"` // with or without a port; by default that of a URL in Path
	Query map[string]string `json:"query,omitempty"`

	// Headers may have several spellings of one name only if their values are equal.
	Headers map[string]string `json:"headers,omitempty"`

	// Conflicts are the lower-case names of headers for which the original request had different values, see
	// request.Repeater. JSON has no such field.
	Conflicts []string `json:"-"`

	// JWT has the claims of a token that the caller has verified. The caller is trusted for them, as for the headers.
	JWT map[string]any `json:"jwt,omitempty"`

	// JSON is an object with the fields of the body that limits read as request.json. Without it, the body is unknown.
	JSON json.RawMessage `json:"json,omitempty"`

	// Route is what expressions read as route. It does not select the policies: the domain does.
	Route *Route `json:"route,omitempty"`

	Source      Source       `json:"source,omitzero"`
	Descriptors []Descriptor `json:"descriptors,omitempty"`
	Cost        *int64       `json:"cost,omitempty"`
}

// Route is a route of the Gateway API, and the name of one of its rules.
type Route struct {
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`
	Rule      string `json:"rule,omitempty"`
}

// maxPrincipal is the length of the longest SPIFFE ID, in bytes.
const maxPrincipal = 2048

// Source identifies the sender of a request.
type Source struct {
	Address string `json:"address"` // with or without a port

	// Principal is the URI in a client certificate that the caller has verified.
	Principal request.Principal `json:"principal,omitempty"`
}

// Descriptor is a list of entries. Cost replaces the request's cost for the limits that match
// the descriptor.
type Descriptor struct {
	Entries []Entry `json:"entries"`
	Cost    *int64  `json:"cost,omitempty"`
}

// Entry is one key and value of a descriptor.
type Entry struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Decode decodes one JSON value. It rejects fields that into does not have. An empty body does
// not change into.
func Decode(body io.Reader, into any) error {
	text, err := io.ReadAll(body)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(text, []byte("\ufeff")))) // editors on Windows write that mark
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil && !errors.Is(err, io.EOF) {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return wrongType(wrong)
		}
		return err
	}
	if d.More() {
		return errors.New("it has more than one JSON value: send one")
	}
	return nil
}

// wrongType describes a value of the wrong type in the terms of JSON, instead of those of Go.
func wrongType(err *json.UnmarshalTypeError) error {
	// The path also has the names of embedded structs. Only they begin with a capital letter.
	path := slices.DeleteFunc(strings.Split(err.Field, "."), func(name string) bool {
		return name == "" || unicode.IsUpper(rune(name[0]))
	})
	field := cmp.Or(strings.Join(path, "."), "it")
	found := "a " + err.Value
	if err.Value == "array" || err.Value == "object" {
		found = "an " + err.Value
	}
	// "has" also fits if the wrong value is an element of the field.
	switch err.Type.Kind() {
	case reflect.Int64:
		return fmt.Errorf("%s is %s: write a whole number such as 1, without a point or quotes", field, found)
	case reflect.Bool:
		return fmt.Errorf("%s is %s: write true or false, without quotes", field, found)
	case reflect.String:
		return fmt.Errorf("%s has %s: write text in quotes", field, found)
	case reflect.Slice:
		return fmt.Errorf("%s has %s: write an array in [ ]", field, found)
	case reflect.Struct, reflect.Map:
		return fmt.Errorf("%s has %s: write an object in { }", field, found)
	}
	return err
}

// Fill copies the request to req. Http becomes req.HTTP, unless the request has only
// descriptors. The error says what to send instead.
func (r *Request) Fill(req *request.Request, http *request.HTTP) error {
	if len(r.Descriptors) > request.MaxDescriptors {
		return fmt.Errorf("descriptors has %d items: send at most %d", len(r.Descriptors), request.MaxDescriptors)
	}
	req.HTTP = nil
	if r.describesHTTP() {
		if err := r.fillHTTP(http); err != nil {
			return err
		}
		req.HTTP = http
	}
	if r.Cost != nil {
		req.Cost = limit.Amount(*r.Cost)
	}
	for i, d := range r.Descriptors {
		if len(d.Entries) == 0 {
			return fmt.Errorf("descriptors[%d].entries is empty: send at least one", i)
		}
		out := request.Descriptor{}
		for _, e := range d.Entries {
			out.Entries = append(out.Entries, request.Entry(e))
		}
		if d.Cost != nil {
			out.HasCost = true
			out.Cost = limit.Amount(*d.Cost)
		}
		req.Descriptors = append(req.Descriptors, out)
	}
	return nil
}

// fillHTTP sets the fields of the HTTP request in their canonical form.
func (r *Request) fillHTTP(http *request.HTTP) error {
	headers, err := lowered(r.Headers)
	if err != nil {
		return err
	}
	if p := r.Source.Principal; p != "" && (!p.IsURI() || len(p) > maxPrincipal) {
		return fmt.Errorf("source.principal is %.100q: write a URI of at most %d bytes, such as spiffe://cluster.local/ns/shop/sa/cart", p, maxPrincipal)
	}
	received := canonical.Received{Method: r.Method, Host: r.Host, Target: r.Path, Client: r.Source.Address}
	query, _ := received.Describe(http) // a decoded path may contain any '%'
	http.Principal = r.Source.Principal
	http.Headers = headers
	http.Query = request.Values(r.Query)
	if len(r.Conflicts) > 0 {
		http.Headers = repeated{headers, r.Conflicts}
	}
	if query != "" {
		http.Query = parameters{r.Query, query}
	}
	http.Route = nil
	http.JWT = nil
	if r.Route != nil {
		http.Route = &request.Route{Namespace: r.Route.Namespace, Name: r.Route.Name, Rule: r.Route.Rule}
	}
	if r.JWT != nil {
		payload, err := structpb.NewStruct(r.JWT)
		if err != nil {
			return fmt.Errorf("jwt has a claim that is no value of JSON: %w", err)
		}
		http.JWT = claims.OfPayload(payload)
	}
	http.JSON, err = bodyOf(r.JSON)
	return err
}

// repeated are the headers of a request with Request.Conflicts.
type repeated struct {
	request.Values
	conflicts []string
}

// Conflicts implements request.Repeater.
func (r repeated) Conflicts() []string { return r.conflicts }

// parameters looks up names in Request.Query first, and then in the query of Request.Path.
type parameters struct {
	query map[string]string
	path  canonical.Query
}

// Raw returns all parameters as a query.
func (p parameters) Raw() string { return canonical.QueryOf(p.query).Raw() + "&" + p.path.Raw() }

// Get returns the value of a parameter.
func (p parameters) Get(name string) string {
	if value, ok := p.query[name]; ok {
		return value
	}
	return p.path.Get(name)
}

// AppendValues appends the values that servers may find. A value in Request.Query is the one that the caller uses.
func (p parameters) AppendValues(to []string, name string, spelling canonical.Spelling) []string {
	value, stated := p.query[name]
	if spelling == canonical.AnyCase {
		value = request.Values(p.query).GetAnyCase(name)
		stated = value != ""
	}
	if stated {
		return append(to, value)
	}
	return p.path.AppendValues(to, name, spelling)
}

// Len implements request.Scanner.
func (p parameters) Len() int { return p.path.Len() }

// describesHTTP reports whether the request has more than descriptors.
func (r *Request) describesHTTP() bool {
	return len(r.Descriptors) == 0 || r.Method+r.Path+r.Host+r.Source.Address != "" || r.Query != nil || r.Headers != nil || len(r.Conflicts) > 0 ||
		r.JWT != nil || r.JSON != nil || r.Route != nil || r.Source.Principal != ""
}

// All implements request.Lister.
func (p parameters) All() iter.Seq2[string, string] {
	all := maps.Collect(p.path.All())
	maps.Copy(all, p.query)
	return maps.All(all)
}

// lowered returns the headers with names in lower case.
func lowered(in map[string]string) (request.Values, error) {
	out := make(request.Values, len(in))
	for name, value := range in {
		lower := strings.ToLower(name)
		if other, ok := out[lower]; ok && other != value {
			return nil, twoValues(in, lower)
		}
		out[lower] = value
	}
	return out, nil
}

// twoValues returns the error for a header with several spellings and different values.
func twoValues(in map[string]string, lower string) error {
	var names []string
	for name := range in {
		if strings.ToLower(name) == lower {
			names = append(names, strconv.Quote(name))
		}
	}
	slices.Sort(names)
	return fmt.Errorf("headers has different values for %s, which is one header: send it once", strings.Join(names, " and "))
}
