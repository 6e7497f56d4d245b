package extproc

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/quotafields"
)

// The content types of gRPC-Web begin like these. The second has its frames in base64.
const (
	grpcWeb     = "application/grpc-web"
	grpcWebText = "application/grpc-web-text"
)

func grpcTrailers(code uint32, message []byte) []quotafields.Field {
	return []quotafields.Field{
		{Name: "grpc-status", Value: strconv.Itoa(int(code))},
		{Name: "grpc-message", Value: url.PathEscape(string(message))},
	}
}

// grpcWebEnd returns the body and the content type of an answer that has only trailers. They are in the body, because Envoy
// sends no content type without one.
func grpcWebEnd(requestType string, trailers []quotafields.Field) (body []byte, contentType string) {
	const trailersFlag = 0x80
	var lines []byte
	for _, f := range trailers {
		lines = fmt.Appendf(lines, "%s:%s\r\n", f.Name, f.Value)
	}
	frame := binary.BigEndian.AppendUint32([]byte{trailersFlag}, uint32(len(lines)))
	frame = append(frame, lines...)
	if strings.HasPrefix(requestType, grpcWebText) {
		return base64.StdEncoding.AppendEncode(nil, frame), grpcWebText + "+proto"
	}
	if strings.HasPrefix(requestType, grpcWeb+"+json") {
		return frame, grpcWeb + "+json"
	}
	return frame, grpcWeb + "+proto"
}
