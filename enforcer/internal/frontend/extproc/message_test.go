package extproc

import (
	"bytes"
	"cmp"
	"slices"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/claims"
)

func encode(t testing.TB, m proto.Message) []byte {
	t.Helper()
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// usualRequest returns the first message of a usual request.
func usualRequest() *extprocv3.ProcessingRequest {
	m := withAttributes(post("/cart?page=2", "user-agent: curl", "x-api-key: ann"), map[string]any{
		"xds.route_name": cartName, ruleAttribute: "checkout", "source.address": "192.0.2.7:4711",
	})
	tokens := &structpb.Struct{Fields: map[string]*structpb.Value{"provider": structpb.NewBoolValue(true)}}
	m.MetadataContext = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{claims.Namespace: tokens, "other": {}}}
	return m
}

// FuzzMessages compares Decode with the generated code.
func FuzzMessages(f *testing.F) {
	for _, m := range []*extprocv3.ProcessingRequest{
		usualRequest(), upload("{}", true), respond(true, ":status: 204"), download("text", false), trailers("grpc-status: 0"), {ObservabilityMode: true},
	} {
		f.Add(encode(f, m))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var got message
		err := got.Decode(data)
		var want extprocv3.ProcessingRequest
		if (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, &want) != nil {
			return
		}
		// Envoy never repeats a field, which protobuf would merge.
		if err = cmp.Or(err, got.Decode(encode(t, &want))); err != nil {
			t.Fatal(err)
		}
		compare(t, &got, &want)
	})
}

func compare(t *testing.T, got *message, want *extprocv3.ProcessingRequest) {
	t.Helper()
	headers, body := cmp.Or(want.GetRequestHeaders(), want.GetResponseHeaders()), cmp.Or(want.GetRequestBody(), want.GetResponseBody())
	trailing := cmp.Or(want.GetRequestTrailers(), want.GetResponseTrailers())
	var lines canonical.Headers
	for _, h := range cmp.Or(headers.GetHeaders(), trailing.GetTrailers()).GetHeaders() {
		lines = append(lines, canonical.Header{Name: h.GetKey(), Value: cmp.Or(string(h.GetRawValue()), h.GetValue())})
	}
	var k kind
	if field := want.ProtoReflect().WhichOneof(want.ProtoReflect().Descriptor().Oneofs().ByName("request")); field != nil {
		k = kind(field.Number())
	}
	attribute := func(name string) string {
		return want.GetAttributes()[attributesKey].GetFields()[name].GetStringValue()
	}
	var tokens structpb.Struct
	if err := proto.Unmarshal(got.tokens, &tokens); err != nil {
		t.Fatal(err)
	}
	for name, equal := range map[string]bool{
		"kind": got.kind == k, "headers": slices.Equal(got.headers, lines), "body": bytes.Equal(got.body, body.GetBody()),
		"end":      got.end == (headers.GetEndOfStream() || body.GetEndOfStream() || trailing != nil),
		"observes": got.observes == want.GetObservabilityMode(), "source": got.source == attribute("source.address"),
		"route":  got.routeName == attribute("xds.route_name"),
		"tokens": len(tokens.GetFields()) == len(want.GetMetadataContext().GetFilterMetadata()[claims.Namespace].GetFields()),
	} {
		if !equal {
			t.Errorf("%s: got %+v, want %v", name, got, want)
		}
	}
}

func TestDecodingAllocatesNothing(t *testing.T) {
	var m message
	data := encode(t, usualRequest())
	if n := testing.AllocsPerRun(10, func() { _ = m.Decode(data) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
	if m.Decode(data[:len(data)-1]) == nil {
		t.Error("a truncated message is valid")
	}
}
