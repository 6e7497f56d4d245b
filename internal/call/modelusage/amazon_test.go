package modelusage_test

import (
	"encoding/base64"
	"encoding/binary"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/call/modelusage"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

var amazon = response{contentType: "application/vnd.amazon.eventstream"}

func amazonEvents(payloads ...string) (out []byte) {
	const headers, checksum = `{"headers`, `{"x"`
	for _, p := range payloads {
		out = binary.BigEndian.AppendUint32(out, uint32(16+len(headers)+len(p)))
		out = binary.BigEndian.AppendUint32(out, uint32(len(headers)))
		out = append(out, checksum+headers+p+checksum...)
	}
	return out
}

var converseStream = amazonEvents(`{"delta":{"text":`+decoy+`}}`, "", `{"usage":{"inputTokens":4,"outputTokens":6,"totalTokens":10}}`)

func TestBedrocksStream(t *testing.T) {
	for at := range converseStream {
		if got := amazon.read("", converseStream[:at], converseStream[at:]); got != final(4, 0, 0, 6, "") {
			t.Fatalf("split at %d: %+v", at, got)
		}
	}
}

// invokeEvents wraps the events of a model as invoke-with-response-stream does.
func invokeEvents(text string, events ...string) []byte {
	var payloads []string
	for _, e := range events {
		encoded := base64.StdEncoding.EncodeToString([]byte(strings.ReplaceAll(e, "TEXT", text)))
		payloads = append(payloads, `{"p":"abcd", "bytes": "`+strings.ReplaceAll(encoded, "/", `\/`)+`"}`)
	}
	return amazonEvents(payloads...)
}

func invokeStream(chunks ...[]byte) *modelusage.Call {
	c := post("/model/m/invoke-with-response-stream", streamBody)
	c.BeginResponse(200, request.Values{"content-type": amazon.contentType})
	for _, chunk := range chunks {
		c.Response(chunk, false)
	}
	return c
}

const invocationMetrics = `"amazon-bedrock-invocationMetrics":{"inputTokenCount":4,"outputTokenCount":6,"invocationLatency":900,` +
	`"cacheReadInputTokenCount":50,"cacheWriteInputTokenCount":8}`

var invocations = map[string][]string{
	"Claude": {
		`{"type":"message_start","message":{"usage":{"input_tokens":4,"cache_read_input_tokens":50,"output_tokens":1}}}`,
		`{"type":"content_block_delta","delta":{"text":TEXT}}`, `{"type":"message_delta","usage":{"output_tokens":6}}`,
		`{"type":"message_stop",` + invocationMetrics + `}`,
	},
	"Llama":   {`{"generation":TEXT,"prompt_token_count":4,"generation_token_count":1}`, `{"generation":"",` + invocationMetrics + `}`},
	"Mistral": {`{"outputs":[{"text":TEXT}]}`, `{"outputs":[],` + invocationMetrics + `}`},
	"Nova":    {`{"contentBlockDelta":{"delta":{"text":TEXT}}}`, `{"metadata":{},` + invocationMetrics + `}`},
	"Titan":   {`{"outputText":TEXT}`, `{"cut":"off`, `{"outputText":"",` + invocationMetrics + `}`},
}

func TestBedrocksInvokeStream(t *testing.T) {
	for name, events := range invocations {
		body := invokeEvents(`"???>>> ???>>>"`, events...) // its base64 has + and /
		for at := range body {
			if got := describe(invokeStream(body[:at], body[at:]), 200, false).Usage; got != final(4, 50, 8, 6, "m") {
				t.Fatalf("%s, split at %d: %+v", name, at, got)
			}
		}
	}
}

func TestBedrocksMetricsDoNotLowerTheUsage(t *testing.T) {
	body := invokeEvents("", `{"usage":{"input_tokens":3,"output_tokens":9}}`, `{`+invocationMetrics+`}`)
	if got := describe(invokeStream(body), 200, false).Usage; got != final(4, 50, 8, 9, "m") {
		t.Errorf("%+v", got)
	}
}

func TestLeavingAnInvokeStreamPaysForTheTextSoFar(t *testing.T) {
	const words = 100_000
	for name, events := range invocations {
		body := invokeEvents(`"`+strings.Repeat(" word", words)+`"`, events[:len(events)-1]...)
		before := memory.Live()
		c := invokeStream(slices.Collect(slices.Chunk(body, 5000))...)
		if kept := memory.Live() - before; kept > 64<<10 {
			t.Errorf("%s keeps %d bytes", name, kept)
		}
		if got := describe(c, 200, true).Usage; !got.Estimated || got.Output < words {
			t.Errorf("%s: %+v", name, got)
		}
		runtime.KeepAlive(body)
	}
}

func TestBedrocksHeadersCountIfTheBodyHasNoUsage(t *testing.T) {
	for body, want := range map[string]request.Usage{
		`{"outputs":[{"text":"a"}]}`:                     final(4, 50, 8, 6, "m"),
		`{"usage":{"inputTokens":4}}`:                    final(4, 50, 8, 6, "m"),
		`{"usage":{"input_tokens":9,"output_tokens":1}}`: final(9, 0, 0, 1, "m"),
	} {
		c := post("/model/m/invoke", plainBody)
		c.BeginResponse(200, request.Values{
			"x-amzn-bedrock-input-token-count": "4", "x-amzn-bedrock-output-token-count": "6",
			"x-amzn-bedrock-cache-read-input-token-count": "50", "x-amzn-bedrock-cache-write-input-token-count": "8",
		})
		c.Response([]byte(body), true)
		if got := describe(c, 200, false).Usage; got != want {
			t.Errorf("%s: %+v, want %+v", body, got, want)
		}
	}
}

func FuzzAmazonStream(f *testing.F) {
	f.Add(converseStream)
	for _, events := range invocations {
		f.Add(invokeEvents(decoy, events...))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if got, want := amazon.read("", bytewise(body)...), amazon.read("", body); got != want {
			t.Fatalf("%+v byte by byte, and %+v at once", got, want)
		}
		if got, want := describe(invokeStream(bytewise(body)...), 200, false), describe(invokeStream(body), 200, false); got.Usage != want.Usage {
			t.Fatalf("with base64, %+v byte by byte, and %+v at once", got, want)
		}
	})
}
