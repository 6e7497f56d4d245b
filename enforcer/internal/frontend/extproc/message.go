package extproc

import (
	"math"
	"strings"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/claims"
)

// kind is the part of a request or response that a message has. Its value is the number of that field in
// ProcessingRequest.
type kind protowire.Number

const (
	requestHeaders kind = 2 + iota
	responseHeaders
	requestBody
	responseBody
	requestTrailers
	responseTrailers
)

// These are the numbers of the other fields that the front end reads.
const (
	requestMetadata, requestAttributes, requestObserves = 8, 9, 10 // ProcessingRequest
	requestConfig                                       = 11       // ProcessingRequest.protocol_config
	configRequest, configResponse                       = 1, 2     // the body modes in ProtocolConfiguration
	partContent                                         = 1        // HttpHeaders.headers, HttpBody.body and HttpTrailers.trailers
	bodyEnd, headersEnd                                 = 2, 3     // end_of_stream of HttpBody and of HttpHeaders
	headerName, headerText, headerRaw                   = 1, 2, 3  // HeaderValue
	firstField                                          = 1        // HeaderMap.headers, Metadata.filter_metadata and Struct.fields
	entryKey, entryValue                                = 1, 2     // an entry of a map
	valueNumber, valueString                            = 2, 3     // Value
)

// attributesKey is the name under which Envoy sends the attributes, whatever the name of the filter is.
const attributesKey = "envoy.filters.http.ext_proc"

// versionAttribute is the attribute with the minor version of Envoy.
const versionAttribute = "xds.node.user_agent_build_version.version.minor_number"

// These attributes have the URI in the client's certificate. The first is for listeners that reject every invalid certificate,
// such as those of Istio's sidecars. The second is safe with any listener, and needs Envoy 1.39.
const (
	peerAttribute      = "connection.uri_san_peer_certificate"
	validPeerAttribute = "connection.mtls && connection.peer_certificate_valid ? " + peerAttribute + " : ''"
)

// These are values of ProcessingMode.BodySendMode.
const noBody, streamedBody = 0, 1

// bodyModes are those in a filter's processing_mode. Envoy reports them in the first message of a stream.
type bodyModes struct{ request, response uint64 }

// message is a ProcessingRequest. The generated type needs about 60 allocations for the headers of a request. It
// also rejects text that is not UTF-8, and Envoy would then admit the request.
type message struct {
	kind    kind              // 0 if the message has no known part
	headers canonical.Headers // or trailers
	body    []byte
	end     bool // nothing follows in this direction

	observes bool // Envoy ignores all answers
	modes    bodyModes

	routeName, rule, source string // the attributes
	principal               string // from the client's certificate
	envoyMinor              int    // the minor version of Envoy, or 0
	tokens                  []byte // an encoded Struct
}

// Decode implements rls.Decoder. The message shares the memory of data. It reuses the list of headers.
func (m *message) Decode(data []byte) error {
	*m = message{headers: m.headers[:0]}
	var d decoder
	for f := range d.fields(data) {
		switch k := kind(f.number); {
		case f.isVarint:
			m.observes = m.observes || f.number == requestObserves && f.varint != 0
		case k >= requestHeaders && k <= responseTrailers:
			m.decodePart(&d, k, f.bytes)
		case f.number == requestMetadata:
			for entry := range d.repeated(f.bytes, firstField) {
				if key, value := d.entry(entry); key == claims.Namespace {
					m.tokens = value
				}
			}
		case f.number == requestConfig:
			m.decodeModes(&d, f.bytes)
		case f.number == requestAttributes:
			if key, value := d.entry(f.bytes); key == attributesKey {
				m.decodeAttributes(&d, value)
			}
		}
	}
	return d.err
}

func (m *message) decodePart(d *decoder, k kind, data []byte) {
	m.kind = k
	m.headers = m.headers[:0]
	m.body = nil
	m.end = k == requestTrailers || k == responseTrailers
	isBody := k == requestBody || k == responseBody
	isHeaders := k == requestHeaders || k == responseHeaders
	for f := range d.fields(data) {
		switch {
		case f.isVarint:
			if isBody && f.number == bodyEnd || isHeaders && f.number == headersEnd {
				m.end = f.varint != 0
			}
		case f.number != partContent:
		case isBody:
			m.body = f.bytes
		default:
			for header := range d.repeated(f.bytes, firstField) {
				m.headers = append(m.headers, d.header(header))
			}
		}
	}
}

func (m *message) decodeModes(d *decoder, data []byte) {
	for f := range d.fields(data) {
		switch {
		case !f.isVarint:
		case f.number == configRequest:
			m.modes.request = f.varint
		case f.number == configResponse:
			m.modes.response = f.varint
		}
	}
}

func (m *message) decodeAttributes(d *decoder, data []byte) {
	for entry := range d.repeated(data, firstField) {
		name, value := d.entry(entry)
		if name == versionAttribute {
			m.envoyMinor = numberOf(value)
		}
		for content := range d.repeated(value, valueString) {
			switch {
			case name == "xds.route_name":
				m.routeName = text(content)
			case name == "source.address":
				m.source = text(content)
			case name == peerAttribute, name == validPeerAttribute:
				m.principal = text(content)
			case strings.Contains(name, ".sectionName"): // the name is an expression, which may differ between releases
				m.rule = text(content)
			}
		}
	}
}

// numberOf returns the number in an encoded Value, or 0.
func numberOf(value []byte) int {
	field, encoding, n := protowire.ConsumeTag(value)
	if field != valueNumber || encoding != protowire.Fixed64Type {
		return 0
	}
	bits, _ := protowire.ConsumeFixed64(value[n:])
	return int(math.Float64frombits(bits))
}

// decoder reads encoded messages, and keeps the last error.
type decoder struct{ err error }

// field is a field with a number or with bytes, which may be a text or a message.
type field struct {
	number   protowire.Number
	isVarint bool
	varint   uint64
	bytes    []byte
}

// fields lists the fields of a message up to the first error.
func (d *decoder) fields(data []byte) func(yield func(field) bool) {
	return func(yield func(field) bool) {
		for f := (field{}); d.next(&data, &f) && yield(f); {
		}
	}
}

// next moves the next field from data to f, and reports whether there was one. It skips fields of other types.
func (d *decoder) next(data *[]byte, f *field) bool {
	for len(*data) > 0 {
		number, encoding, size := protowire.ConsumeTag(*data)
		if size > 0 {
			*data = (*data)[size:]
			*f = field{number: number, isVarint: encoding == protowire.VarintType}
			switch encoding {
			case protowire.BytesType:
				f.bytes, size = protowire.ConsumeBytes(*data)
			case protowire.VarintType:
				f.varint, size = protowire.ConsumeVarint(*data)
			default:
				size = protowire.ConsumeFieldValue(number, encoding, *data)
			}
		}
		if size < 0 {
			d.err = protowire.ParseError(size)
			return false
		}
		*data = (*data)[size:]
		if f.isVarint || encoding == protowire.BytesType {
			return true
		}
	}
	return false
}

// repeated lists the bytes of the fields with a number.
func (d *decoder) repeated(data []byte, number protowire.Number) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for f := (field{}); d.next(&data, &f); {
			if f.number == number && !f.isVarint && !yield(f.bytes) {
				return
			}
		}
	}
}

// entry returns the key and the encoded value of an entry of a map.
func (d *decoder) entry(data []byte) (key string, value []byte) {
	for f := range d.fields(data) {
		switch {
		case f.isVarint:
		case f.number == entryKey:
			key = text(f.bytes)
		case f.number == entryValue:
			value = f.bytes
		}
	}
	return key, value
}

// header decodes a HeaderValue. Envoy sends raw_value, and before version 1.27 it sent value.
func (d *decoder) header(data []byte) (h canonical.Header) {
	for f := range d.fields(data) {
		switch {
		case f.isVarint:
		case f.number == headerName:
			h.Name = text(f.bytes)
		case f.number == headerRaw, f.number == headerText:
			h.Value = text(f.bytes)
		}
	}
	return h
}

func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
