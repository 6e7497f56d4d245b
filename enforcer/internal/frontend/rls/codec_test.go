package rls_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/request"
)

// rawCodec sends the bytes of a call unchanged, because the protobuf library marshals UTF-8 only.
type rawCodec struct{ encoding.Codec }

func (rawCodec) Name() string                       { return "proto" }
func (rawCodec) Marshal(v any) ([]byte, error)      { return v.([]byte), nil }
func (rawCodec) Unmarshal(data []byte, v any) error { return proto.Unmarshal(data, v.(proto.Message)) }

// marshalAs marshals a call, and replaces a text by another one of the same length.
func marshalAs(t testing.TB, call *rlsv3.RateLimitRequest, old, text string) []byte {
	t.Helper()
	if len(old) != len(text) {
		t.Fatalf("%q and %q differ in length", old, text)
	}
	wire, err := proto.Marshal(call)
	if err != nil {
		t.Fatal(err)
	}
	return []byte(strings.ReplaceAll(string(wire), old, text))
}

func ask(t *testing.T, conn *grpc.ClientConn, wire []byte) (*rlsv3.RateLimitResponse, error) {
	t.Helper()
	out := &rlsv3.RateLimitResponse{}
	return out, conn.Invoke(t.Context(), "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit", wire, out, grpc.ForceCodec(rawCodec{}))
}

// Browsers send headers in Latin-1, and Envoy copies their bytes into descriptors.
func TestTextThatIsNotUTF8IsDecided(t *testing.T) {
	d := &decider{}
	conn := dial(t, rls.New(rls.Options{Decider: d}))
	call := &rlsv3.RateLimitRequest{Domain: "edge", HitsAddend: 2, Descriptors: []*ratelimitv3.RateLimitDescriptor{
		descriptor("remote_address", "203.0.113.9"), descriptor("agent", "cafX"),
	}}
	for _, text := range []string{"caf\xe9", "caf\xe8", "cafX"} {
		if _, err := ask(t, conn, marshalAs(t, call, "cafX", text)); err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		want := request.Request{Domain: "edge", Cost: 2, Descriptors: []request.Descriptor{
			{Entries: entries("remote_address", "203.0.113.9")}, {Entries: entries("agent", text)},
		}}
		d.asked.Patience = 0
		d.asked.Caller = nil
		if diff := cmp.Diff(want, d.asked); diff != "" {
			t.Errorf("%q: asked (-want +got):\n%s", text, diff)
		}
	}
}

func TestInvalidCallsAreObserved(t *testing.T) {
	var observed []string
	s := rls.New(rls.Options{Decider: &decider{}, Observe: func(outcome string, _ time.Duration) { observed = append(observed, outcome) }})
	conn := dial(t, s)
	call := &rlsv3.RateLimitRequest{Domain: "edge", Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor("a", "1")}}
	for _, wire := range [][]byte{
		[]byte("\x0a\x7fgarbled"),
		marshalAs(t, call, "edge", "edg\xe9"), // no policy has such a domain
	} {
		if _, err := ask(t, conn, wire); status.Code(err) != codes.Internal {
			t.Errorf("%q: error %v, want Internal", wire, err)
		}
	}
	if want := []string{"invalid", "invalid"}; !slices.Equal(observed, want) {
		t.Errorf("observed %v, want %v", observed, want)
	}
}

// FuzzUnmarshalCall compares unmarshalCall with proto.Unmarshal. Only text that is not UTF-8
// makes a difference.
func FuzzUnmarshalCall(f *testing.F) {
	own := descriptor("user", "cafX", "plan", "free")
	own.Limit = &ratelimitv3.RateLimitDescriptor_RateLimitOverride{
		RequestsPerUnit: 5, Unit: typev3.RateLimitUnit_MINUTE, UnitMultiplier: wrapperspb.UInt32(10),
	}
	own.HitsAddend = wrapperspb.UInt64(3)
	own.IsNegativeHits = true
	call := &rlsv3.RateLimitRequest{Domain: "edge", HitsAddend: 2, Descriptors: []*ratelimitv3.RateLimitDescriptor{own, descriptor("a", ""), descriptor()}}
	f.Add(marshalAs(f, call, "cafX", "cafX"))
	f.Add(marshalAs(f, call, "cafX", "caf\xe9"))
	f.Add(marshalAs(f, call, "edge", "edg\xe9"))
	f.Add(marshalAs(f, &rlsv3.RateLimitRequest{Descriptors: []*ratelimitv3.RateLimitDescriptor{descriptor("b", "")}}, "b", "b"))
	f.Fuzz(func(t *testing.T, wire []byte) {
		want := &rlsv3.RateLimitRequest{}
		got := proto.CloneOf(call) // nothing of the previous call may remain
		wantErr := proto.Unmarshal(wire, want)
		err := rls.UnmarshalCall(wire, got)
		switch {
		case wantErr == nil && err != nil:
			t.Fatalf("a valid call is an error: %v", err)
		case wantErr == nil:
			if !proto.Equal(want, got) {
				t.Fatalf("call (-want +got):\n%s", cmp.Diff(want, got, protocmp.Transform()))
			}
		case err == nil && !strings.Contains(wantErr.Error(), "invalid UTF-8"):
			t.Fatalf("an invalid call was accepted: %v", wantErr)
		}
	})
}
