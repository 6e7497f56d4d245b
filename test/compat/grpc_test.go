package compat

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	_ "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3" // the blank imports register their services
	_ "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	_ "github.com/sluice-dev/sluice/api/limits/v1"
)

const (
	shouldRateLimit = "envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit"
	extProc         = "envoy.service.ext_proc.v3.ExternalProcessor/Process"
	limitsCheck     = "sluice.limits.v1.Limits/Check"
	limitsReserve   = "sluice.limits.v1.Limits/Reserve"
	limitsSettle    = "sluice.limits.v1.Limits/Settle"
	limitsRenew     = "sluice.limits.v1.Limits/Renew"
	balance         = "sluice.limits.v1.Balances/Balance"
)

// grpc is a step with one call, whose message is written in JSON.
func (c *comparison) grpc(name, want, method, message string) {
	c.t.Helper()
	c.step("gRPC "+name, want, func(s *side) answer { return c.call(s, method, nil, message) })
}

// call sends messages on one stream, and reads all responses. Md has keys and values of metadata.
func (c *comparison) call(s *side, method string, md []string, messages ...string) answer {
	found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.Replace(method, "/", ".", 1)))
	must(c.t, err)
	m, _ := found.(protoreflect.MethodDescriptor)
	conn, err := grpc.NewClient("passthrough:"+s.RLS, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	must(c.t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(c.t.Context(), md...), time.Minute)
	defer cancel()
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/"+method)
	must(c.t, err)
	a := answer{}
	for i := 0; err == nil; i++ {
		if i < len(messages) {
			in := c.newMessage(m.Input())
			must(c.t, protojson.Unmarshal([]byte(s.expand(messages[i])), in.Interface()))
			_ = stream.SendMsg(in.Interface()) // RecvMsg has the error
		}
		if i == len(messages) || !m.IsStreamingClient() {
			_ = stream.CloseSend() // always nil
		}
		out := c.newMessage(m.Output())
		if err = stream.RecvMsg(out.Interface()); err == nil {
			a["responses"] = strconv.Itoa(i + 1)
			c.addMessage(a, "response."+strconv.Itoa(i), out)
		}
	}
	a["status"] = status.Code(err).String()
	if errors.Is(err, io.EOF) {
		a["status"] = "OK"
	}
	s.noteHold(cmp.Or(a["response.0.hold"], a["response.0.decisions.0.hold"]))
	return a
}

func (c *comparison) newMessage(d protoreflect.MessageDescriptor) protoreflect.Message {
	t, err := protoregistry.GlobalTypes.FindMessageByName(d.FullName())
	must(c.t, err)
	return t.New()
}

// addMessage adds the fields of a message. Scalars count even if they have their default value.
func (c *comparison) addMessage(a answer, path string, m protoreflect.Message) {
	switch v := m.Interface().(type) {
	case *durationpb.Duration:
		a.add(path, v.AsDuration().String())
		return
	case *timestamppb.Timestamp:
		a.add(path, v.AsTime().Format(time.RFC3339))
		return
	case *corev3.HeaderValue:
		a.add(path, v.GetValue()+string(v.GetRawValue()))
		return
	}
	if len(m.GetUnknown()) > 0 {
		a[path+".unknown"] = "a field that this commit has removed or renumbered"
	}
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		if f := fields.Get(i); (m.Has(f) || !f.HasPresence()) && c.isReleased(f) {
			c.addField(a, path+"."+string(f.Name()), f, m.Get(f))
		}
	}
}

func (c *comparison) addField(a answer, path string, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch {
	case f.IsMap():
		for key, value := range v.Map().Range {
			c.addValue(a, path+"."+key.String(), f.MapValue(), value)
		}
	case f.IsList():
		for i := range v.List().Len() {
			element := v.List().Get(i)
			name := strconv.Itoa(i)
			if header := headerName(element); header != "" { // a further header is an addition
				name = header
			} else {
				a[path+".length"] = strconv.Itoa(v.List().Len())
			}
			c.addValue(a, path+"."+name, f, element)
		}
	default:
		c.addValue(a, path, f, v)
	}
}

func (c *comparison) addValue(a answer, path string, f protoreflect.FieldDescriptor, v protoreflect.Value) {
	switch f.Kind() {
	case protoreflect.MessageKind:
		c.addMessage(a, path, v.Message())
	case protoreflect.BytesKind:
		a.addText(path, v.Bytes())
	case protoreflect.StringKind: // the text form of a message has random spaces
		a.add(path, strings.Join(strings.Fields(v.String()), " "))
	default:
		a.add(path, v.Interface())
	}
}

// headerName returns the name of a header of Envoy, or "" for any other value.
func headerName(v protoreflect.Value) string {
	if m, ok := v.Interface().(protoreflect.Message); ok {
		switch h := m.Interface().(type) {
		case *corev3.HeaderValue:
			return h.GetKey()
		case *corev3.HeaderValueOption:
			return h.GetHeader().GetKey()
		}
	}
	return ""
}

// isReleased reports whether the last release has a field. A new one would look as if it had changed from its default value.
func (c *comparison) isReleased(f protoreflect.FieldDescriptor) bool {
	if f.ParentFile().Package() != "sluice.limits.v1" {
		return true
	}
	if c.releasedProto == "" {
		text, err := exec.CommandContext(c.t.Context(), "git", "show", c.commit+":api/limits/v1/limits.proto").Output()
		must(c.t, err)
		c.releasedProto = string(text)
	}
	_, message, _ := strings.Cut(c.releasedProto, "\nmessage "+string(f.Parent().Name())+" {")
	message, _, _ = strings.Cut(message, "\n}")
	return strings.Contains(message, fmt.Sprintf(" = %d;", f.Number()))
}

// descriptor returns a call of Envoy's rate limit protocol. More has further fields of its descriptor.
func descriptor(domain, user, more string) string {
	return fmt.Sprintf(`{"domain": %q, "descriptors": [{"entries": [{"key": "user", "value": %q}]%s}]}`, domain, user, more)
}

func (c *comparison) rateLimitProtocol() {
	for _, k := range kinds {
		c.grpc(k.domain+" admits a descriptor", "OK", shouldRateLimit, descriptor(k.domain, "a", `, "hits_addend": 3`))
		c.grpc(k.domain+" has no token for a descriptor", "OK", shouldRateLimit, descriptor(k.domain, "a", ""))
	}
	for _, domain := range []string{"short", "large", "slots", "nothing"} {
		c.grpc("a descriptor for "+domain, "OK", shouldRateLimit, descriptor(domain, "a", ""))
	}
	c.step("gRPC a descriptor for a fair share", "OK", func(s *side) answer {
		return c.call(s, shouldRateLimit, nil, descriptor("fair", "a", "")).shape("response.0.statuses")
	})
	c.grpc("a descriptor with a refund", "OK", shouldRateLimit, descriptor("bucket", "a", `, "is_negative_hits": true`))
	for _, requests := range []string{"0", "5", "1000000000", "1000000001", "4294967295"} {
		own := `, "hits_addend": 2, "limit": {"requests_per_unit": ` + requests + `, "unit": "YEAR"}`
		c.grpc("a descriptor with a limit of "+requests, "OK", shouldRateLimit, descriptor("bucket", requests, own))
	}
	c.grpc("a limit without a unit", "InvalidArgument", shouldRateLimit, descriptor("bucket", "a", `, "limit": {"requests_per_unit": 1}`))
	c.grpc("no domain", "InvalidArgument", shouldRateLimit, descriptor("", "a", ""))
	c.grpc("no descriptor", "InvalidArgument", shouldRateLimit, `{"domain": "bucket"}`)
	c.grpc("one of two descriptors is empty", "OK", shouldRateLimit, `{"domain": "bucket", "descriptors": [{}, {"entries": [{"key": "user", "value": "b"}]}]}`)
	c.grpc("health", "OK", "grpc.health.v1.Health/Check", `{}`)
	c.http("/json admits", "200", "POST /json", descriptor("short", "json", ""))
	c.http("/json denies", "429", "POST /json", descriptor("short", "json", ""))
	c.http("/json without a domain", "400", "POST /json", descriptor("", "json", ""))
	c.http("/json with broken JSON", "400", "POST /json", `{`)
}

func (c *comparison) clientAPI() {
	request := func(domain string, fields ...string) string {
		return client("grpc", append(fields, `"domain": "`+domain+`"`, `"with_rate": true`, `"with_http": true`)...)
	}
	for _, k := range kinds {
		c.grpc(k.domain+" admits", "OK", limitsCheck, `{"requests": [`+request(k.domain, `"cost": 3`)+`]}`)
		c.grpc(k.domain+" is used up", "OK", limitsCheck, `{"requests": [`+request(k.domain)+`]}`)
		c.grpc(k.domain+" has a balance", "OK", balance, `{"request": `+request(k.domain)+`}`)
	}
	c.grpc("a check with a description", "OK", limitsCheck, `{"requests": [`+request("expressions", `"known_description": 0`)+`], "answer_within_us": 60000000}`)
	c.grpc("a check that takes a slot", "OK", limitsCheck, `{"requests": [`+request("slots", `"take_slots": true`)+`]}`)
	c.grpc("a reservation without a free slot", "OK", limitsReserve, `{"request": `+request("slots")+`}`)
	c.grpc("renew", "OK", limitsRenew, `{"hold": "$HOLD", "timeout": "300s"}`)
	c.grpc("return a slot", "OK", limitsSettle, `{"hold": "$HOLD"}`)
	c.grpc("a reservation", "OK", limitsReserve, `{"request": `+request("large", `"cost": 100`)+`, "timeout": "600s"}`)
	c.grpc("settle", "OK", limitsSettle, `{"hold": "$HOLD", "cost": 40}`)
	c.grpc("the real cost", "OK", balance, `{"request": `+request("large")+`}`)
	c.grpc("a reservation for a model", "OK", limitsReserve, `{"request": `+request("openai", `"reports_response": true`)+`, "timeout": "600s"}`)
	c.grpc("settle with usage", "OK", limitsSettle, `{"itemized": {"hold": "$HOLD", "response": {"status": 200}, "usage": {"input": 3, "output": 4}}}`)
	c.grpc("the usage", "OK", balance, `{"request": `+request("openai")+`}`)
	c.grpc("a refused refund", "OK", limitsCheck, `{"requests": [`+request("exact", `"cost": -1`)+`]}`)
	c.grpc("a check without a domain", "OK", limitsCheck, `{"requests": [{}]}`)
	c.grpc("a reservation with a negative cost", "InvalidArgument", limitsReserve, `{"request": `+request("large", `"cost": -1`)+`}`)
	c.grpc("a balance in an unknown domain", "NotFound", balance, `{"request": `+request("nothing")+`}`)
	c.grpc("settle an unknown hold", "NotFound", limitsSettle, `{"hold": "nothing"}`)
	c.grpc("renew an unknown hold", "NotFound", limitsRenew, `{"hold": "nothing", "timeout": "1s"}`)
}

// headerList returns Envoy's list of headers, from their names and values.
func headerList(pairs ...string) string {
	var all []string
	for i := 0; i < len(pairs); i += 2 {
		all = append(all, fmt.Sprintf(`{"key": %q, "raw_value": %q}`, pairs[i], base64.StdEncoding.EncodeToString([]byte(pairs[i+1]))))
	}
	return `"headers": {"headers": [` + strings.Join(all, ", ") + `]}`
}

// requestHeaders returns the first message of ext_proc, for a POST to the route shop/login.
func requestHeaders(path, key string) string {
	return `{"request_headers": {` + headerList(":method", "POST", ":path", path, ":authority", "shop.example", "x-api-key", key) + `},
		"attributes": {"envoy.filters.http.ext_proc": {"source.address": "192.0.2.1:1234", "xds.route_name": "httproute/shop/login/rule/0/match/0/*"}}}`
}

func responseHeaders(status, contentType string) string {
	return `{"response_headers": {` + headerList(":status", status, "content-type", contentType) + `}}`
}

// wholeBody returns the only message with a request_body or a response_body.
func wholeBody(field, text string) string {
	return fmt.Sprintf(`{%q: {"body": %q, "end_of_stream": true}}`, field, base64.StdEncoding.EncodeToString([]byte(text)))
}

// process is a step with one request of ext_proc.
func (c *comparison) process(name, domain string, messages ...string) {
	c.t.Helper()
	c.step("ext_proc "+name, "OK", func(s *side) answer { return c.call(s, extProc, []string{"sluice-domain", domain}, messages...) })
}

func (c *comparison) externalProcessing() {
	for _, domain := range []string{"short", "short-exact"} {
		c.process(domain+" admits", domain, requestHeaders("/", "envoy"))
		c.process(domain+" denies", domain, requestHeaders("/", "envoy"))
	}
	for _, k := range kinds {
		c.process(k.domain+" admits", k.domain, requestHeaders("/", "envoy"))
	}
	c.process("takes a slot", "slots", requestHeaders("/", "envoy"))
	c.process("has returned the slot", "slots", requestHeaders("/", "envoy"))
	c.process("in an unknown domain", "nothing", requestHeaders("/", "envoy"))
	withHook := func(name, want string, md []string, messages ...string) {
		c.step("ext_proc "+name, want, func(s *side) answer { return c.call(s, extProc, md, messages...) })
	}
	gateway := []string{"sluice-gateway", "shop/public", "sluice-quota-headers", "always"}
	withHook("counts a failed login", "OK", gateway, requestHeaders("/", ""), responseHeaders("401", "text/plain"))
	withHook("denies the next login", "OK", gateway, requestHeaders("/", ""))
	withHook("without metadata", "InvalidArgument", nil, requestHeaders("/", ""))

	const jsonType = "application/json"
	for _, m := range []struct{ name, domain, contentType, body string }{
		{"a completion", "openai", jsonType, `{"usage": {"prompt_tokens": 30, "completion_tokens": 12, "total_tokens": 42}}`},
		{"a stream", "openai", "text/event-stream", "data: {\"usage\": {\"prompt_tokens\": 30, \"completion_tokens\": 12}}\n\ndata: [DONE]\n\n"},
		{"a message", "anthropic", jsonType, `{"usage": {"input_tokens": 30, "cache_read_input_tokens": 5, "output_tokens": 12}}`},
		{"tokens only in the total", "openai", jsonType, `{"usage": {"prompt_tokens": 30, "completion_tokens": 12, "total_tokens": 100}}`},
		{"a compaction", "anthropic", jsonType, `{"usage": {"input_tokens": 30, "iterations": [{"type": "compaction", "input_tokens": 500}]}}`},
	} {
		c.step("ext_proc counts "+m.name, "OK", func(s *side) answer {
			a := c.call(s, extProc, []string{"sluice-domain", m.domain}, requestHeaders("/v1/chat/completions", m.name),
				wholeBody("request_body", `{"stream": true}`), responseHeaders("200", m.contentType), wholeBody("response_body", m.body))
			a["used"] = s.send(s.HTTP, "POST /v1/balance/"+m.domain, client(m.name))["body.limits.0.used"]
			return a
		})
	}
}
