package extproc

import (
	"net/http"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/quotafields"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// reply returns the answer to a message. Changes may be nil. Envoy ignores them for trailers.
func reply(k kind, changes *extprocv3.CommonResponse) *extprocv3.ProcessingResponse {
	r := &extprocv3.ProcessingResponse{}
	switch k {
	case requestHeaders:
		r.Response = &extprocv3.ProcessingResponse_RequestHeaders{RequestHeaders: &extprocv3.HeadersResponse{Response: changes}}
	case responseHeaders:
		r.Response = &extprocv3.ProcessingResponse_ResponseHeaders{ResponseHeaders: &extprocv3.HeadersResponse{Response: changes}}
	case requestBody:
		r.Response = &extprocv3.ProcessingResponse_RequestBody{RequestBody: &extprocv3.BodyResponse{Response: changes}}
	case responseBody:
		r.Response = &extprocv3.ProcessingResponse_ResponseBody{ResponseBody: &extprocv3.BodyResponse{Response: changes}}
	case requestTrailers:
		r.Response = &extprocv3.ProcessingResponse_RequestTrailers{RequestTrailers: &extprocv3.TrailersResponse{}}
	case responseTrailers:
		r.Response = &extprocv3.ProcessingResponse_ResponseTrailers{ResponseTrailers: &extprocv3.TrailersResponse{}}
	}
	return r
}

// denial returns the message with which Envoy answers the client itself.
func denial(ans *request.Answer, status int, fields []quotafields.Field, contentType string) *extprocv3.ProcessingResponse {
	status = quotafields.ClientStatus(ans, status)
	body := quotafields.AppendDenial(nil, ans, status)
	r := &extprocv3.ImmediateResponse{Status: &typev3.HttpStatus{Code: typev3.StatusCode_OK}, Details: "sluice_denied"}
	switch code := quotafields.GRPCCode(status); {
	case quotafields.IsGRPC(contentType):
		// This may be gRPC-Web behind Envoy's filter grpc_web. Envoy then writes no status itself, and keeps ours only without a body.
		r.GrpcStatus = &extprocv3.GrpcStatus{Status: code}
		fields = append(fields, grpcTrailers(code, body)...)
	case strings.HasPrefix(contentType, grpcWeb):
		r.Body, contentType = grpcWebEnd(contentType, grpcTrailers(code, body))
		fields = append(fields, quotafields.Field{Name: "Content-Type", Value: contentType})
	default:
		r.Status.Code = typev3.StatusCode(status)
		r.Body = body
		fields = append(fields, quotafields.Field{Name: "Content-Type", Value: quotafields.ContentType(ans)})
	}
	r.Headers = setHeaders(fields)
	return &extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_ImmediateResponse{ImmediateResponse: r}}
}

// refusal returns the message with which Envoy answers the client if Envoy itself may not call the enforcer.
func refusal(reason error) *extprocv3.ProcessingResponse {
	return &extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_ImmediateResponse{ImmediateResponse: &extprocv3.ImmediateResponse{
		Status:  &typev3.HttpStatus{Code: typev3.StatusCode_Forbidden},
		Headers: setHeaders([]quotafields.Field{{Name: "Content-Type", Value: jsonhttp.ProblemType}}),
		Body:    jsonhttp.ProblemBody(http.StatusForbidden, reason.Error()),
		Details: "sluice_refused",
	}}}
}

// encodedMetadata returns the field of an answer that names the limit of a denial, so that it is encoded only once. Envoy
// ignores it unless the filter has its namespace in receiving_namespaces.
func encodedMetadata(q *request.Quota) []byte {
	namespaces := &structpb.Struct{Fields: map[string]*structpb.Value{"sluice": structpb.NewStructValue(rls.Metadata(q))}}
	field, _ := proto.Marshal(&extprocv3.ProcessingResponse{DynamicMetadata: namespaces}) // the names of limits are valid UTF-8
	return field
}

// setQuota returns the change that gives a response with the headers h the quota of an admitted request.
func (w *scratch) setQuota(h canonical.Headers) *extprocv3.HeaderMutation {
	m := setHeaders(w.fields.Borrow(&w.ans))
	if quotafields.Replaces(&w.ans) {
		for _, f := range h {
			if quotafields.IsReplaced(f.Name) {
				m.RemoveHeaders = append(m.RemoveHeaders, f.Name) // Envoy removes headers before it sets any
			}
		}
	}
	return m
}

// setHeaders returns the change that adds headers, or replaces those with the same names.
func setHeaders(fields []quotafields.Field) *extprocv3.HeaderMutation {
	m := &extprocv3.HeaderMutation{SetHeaders: make([]*corev3.HeaderValueOption, len(fields))}
	for i, f := range fields {
		m.SetHeaders[i] = &corev3.HeaderValueOption{
			Header:       &corev3.HeaderValue{Key: f.Name, RawValue: []byte(f.Value)},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		}
	}
	return m
}
