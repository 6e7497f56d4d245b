package rls

import (
	"slices"
	"time"
	"unicode/utf8"
	"unsafe"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/common/ratelimit/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// codec is gRPC's codec for protobuf, but accepts descriptor entries with any bytes. Envoy copies
// header values into descriptors as clients send them, which is not always UTF-8. The usual codec
// rejects such a call, and Envoy then admits the request. It also allocates each part of a call anew.
type codec struct {
	encoding.CodecV2
	server *Server
}

func newCodec(s *Server) codec { return codec{encoding.GetCodecV2(protocodec.Name), s} }

// Decoder is a message of another service on the same server that decodes itself. It may keep the data.
type Decoder interface{ Decode(data []byte) error }

// Unmarshal implements encoding.CodecV2.
func (c codec) Unmarshal(data mem.BufferSlice, v any) error {
	if d, ok := v.(Decoder); ok {
		return d.Decode(data.Materialize())
	}
	call, ok := v.(*rlsv3.RateLimitRequest)
	if !ok {
		return c.CodecV2.Unmarshal(data, v)
	}
	err := unmarshalCall(data.Materialize(), call)
	if err != nil {
		c.server.observe("invalid", time.Now())
	}
	return err
}

// These are the numbers of the fields that each call has.
const (
	callDomain, callDescriptors, callHits = 1, 2, 3 // RateLimitRequest
	descriptorEntries                     = 1       // RateLimitDescriptor
	entryKey, entryValue                  = 1, 2    // RateLimitDescriptor.Entry
)

// unmarshalCall is proto.Unmarshal for a call, but accepts entries that are not UTF-8. It reuses the descriptors
// and entries of the previous call in the message. The texts share the memory of data, so data must never change.
func unmarshalCall(data []byte, call *rlsv3.RateLimitRequest) error {
	*call = rlsv3.RateLimitRequest{Descriptors: call.Descriptors[:0]}
	return unmarshalFields(data, call, func(f field) (known bool, err error) {
		switch {
		case f.is(callDomain, protowire.BytesType) && utf8.Valid(f.bytes):
			call.Domain = f.text()
		case f.is(callDescriptors, protowire.BytesType):
			err = unmarshalDescriptor(f.bytes, extend(&call.Descriptors))
		case f.is(callHits, protowire.VarintType):
			call.HitsAddend = uint32(f.varint)
		default:
			return false, nil
		}
		return true, err
	})
}

func unmarshalDescriptor(data []byte, d *ratelimitv3.RateLimitDescriptor) error {
	*d = ratelimitv3.RateLimitDescriptor{Entries: d.Entries[:0]}
	return unmarshalFields(data, d, func(f field) (known bool, err error) {
		if !f.is(descriptorEntries, protowire.BytesType) {
			return false, nil
		}
		return true, unmarshalEntry(f.bytes, extend(&d.Entries))
	})
}

func unmarshalEntry(data []byte, e *ratelimitv3.RateLimitDescriptor_Entry) error {
	*e = ratelimitv3.RateLimitDescriptor_Entry{}
	return unmarshalFields(data, e, func(f field) (known bool, err error) {
		switch {
		case f.is(entryKey, protowire.BytesType):
			e.Key = f.text()
		case f.is(entryValue, protowire.BytesType):
			e.Value = f.text()
		default:
			return false, nil
		}
		return true, nil
	})
}

// extend appends a message to a list, and returns it. The message is the one that had this position before, if any.
func extend[M any](list *[]*M) *M {
	n := len(*list)
	*list = slices.Grow(*list, 1)[:n+1]
	if (*list)[n] == nil {
		(*list)[n] = new(M)
	}
	return (*list)[n]
}

// field is one field of a message. Its kind says whether bytes or varint has the value.
type field struct {
	number protowire.Number
	kind   protowire.Type
	bytes  []byte
	varint uint64
}

func (f field) is(number protowire.Number, kind protowire.Type) bool {
	return f.number == number && f.kind == kind
}

func (f field) text() string { return unsafe.String(unsafe.SliceData(f.bytes), len(f.bytes)) }

// unmarshalFields calls set for each field. The protobuf library unmarshals the fields for which set returns false.
func unmarshalFields(data []byte, m proto.Message, set func(field) (known bool, err error)) error {
	var rest []byte
	for len(data) > 0 {
		var f field
		var tag, size int
		f.number, f.kind, tag = protowire.ConsumeTag(data)
		if tag < 0 {
			return protowire.ParseError(tag)
		}
		switch f.kind {
		case protowire.BytesType:
			f.bytes, size = protowire.ConsumeBytes(data[tag:])
		case protowire.VarintType:
			f.varint, size = protowire.ConsumeVarint(data[tag:])
		default:
			size = protowire.ConsumeFieldValue(f.number, f.kind, data[tag:])
		}
		if size < 0 {
			return protowire.ParseError(size)
		}
		if known, err := set(f); err != nil {
			return err
		} else if !known {
			rest = append(rest, data[:tag+size]...)
		}
		data = data[tag+size:]
	}
	if len(rest) == 0 {
		return nil
	}
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(rest, m)
}
