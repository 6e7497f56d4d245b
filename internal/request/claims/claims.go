// Package claims gives expressions the claims of the tokens that Envoy's filter jwt_authn has verified. The filter writes
// the payload of each token to its metadata if the provider has payload_in_metadata. No client can write there.
package claims

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"
)

// Namespace is that of the filter's dynamic metadata.
const Namespace = "envoy.filters.http.jwt_authn"

// Tokens implements request.Claims. The zero value has no token.
type Tokens struct{ payloads []*structpb.Struct }

// New returns the tokens in the metadata of Namespace, which may be nil.
func New(metadata *structpb.Struct) *Tokens {
	t := &Tokens{}
	t.Reset(metadata)
	return t
}

// OfPayload returns one token with a payload.
func OfPayload(payload *structpb.Struct) *Tokens { return &Tokens{[]*structpb.Struct{payload}} }

// Reset is New with the memory of t. The keys of the metadata only order the tokens, because they differ between
// proxies: Envoy Gateway uses the name of the provider, and Istio "payload".
func (t *Tokens) Reset(metadata *structpb.Struct) {
	clear(t.payloads)
	t.payloads = t.payloads[:0]
	fields := metadata.GetFields()
	if len(fields) > 1 {
		for _, key := range slices.Sorted(maps.Keys(fields)) {
			t.payloads = append(t.payloads, fields[key].GetStructValue())
		}
		return
	}
	for _, only := range fields {
		t.payloads = append(t.payloads, only.GetStructValue())
	}
}

// Claim implements request.Claims. It returns the claim of the first token of the issuer that has it.
func (t *Tokens) Claim(issuer, name string) string {
	for _, payload := range t.payloads {
		if issuer != "" && payload.GetFields()["iss"].GetStringValue() != issuer {
			continue
		}
		if text := textOf(find(payload, name)); text != "" {
			return text
		}
	}
	return ""
}

// find returns a claim, or nil. A name with dots is a path through objects, whose keys may have dots too, as in
// kubernetes.io.namespace. A claim with the whole name wins, and then the path with the shortest first key.
func find(object *structpb.Struct, name string) *structpb.Value {
	fields := object.GetFields()
	if value := fields[name]; value != nil || len(fields) == 0 {
		return value
	}
	for i := range len(name) {
		if name[i] != '.' {
			continue
		}
		if value := find(fields[name[:i]].GetStructValue(), name[i+1:]); value != nil {
			return value
		}
	}
	return nil
}

// textOf returns a number without an exponent, a boolean as true or false, and a list with commas between its
// elements. A comma in an element becomes %2C, so that it cannot pass for two. Null and objects are "".
func textOf(v *structpb.Value) string {
	list := v.GetListValue()
	if list == nil {
		return scalarText(v)
	}
	var text strings.Builder
	for i, element := range list.GetValues() {
		if i > 0 {
			text.WriteByte(',')
		}
		text.WriteString(strings.ReplaceAll(scalarText(element), ",", "%2C"))
	}
	return text.String()
}

func scalarText(v *structpb.Value) string {
	switch kind := v.GetKind().(type) {
	case *structpb.Value_NumberValue:
		return strconv.FormatFloat(kind.NumberValue, 'f', -1, 64)
	case *structpb.Value_BoolValue:
		return strconv.FormatBool(kind.BoolValue)
	}
	return v.GetStringValue()
}
