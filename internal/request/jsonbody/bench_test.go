package jsonbody

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/request"
)

// large returns bodies of about a size, each with its type, whose field model comes last.
func large(size int) map[string][2]string {
	repeat := func(text string) string { return strings.Repeat(text, size/len(text)) }
	return map[string][2]string{
		"long string":  {jsonType, `{"input":"` + repeat("Some words, and a line break.\\n") + `","model":"m"}`},
		"many quotes":  {jsonType, `{"input":"` + repeat(`\"`) + `","model":"m"}`},
		"messages":     {jsonType, `{"messages":[` + repeat(`{"role":"user","content":"How are you today?"},`) + `{}],"model":"m"}`},
		"numbers":      {jsonType, `{"input":[` + repeat("12345,") + `1],"model":"m"}`},
		"digits":       {jsonType, `{"messages":[` + repeat("1,") + `1],"model":"m"}`},
		"small fields": {jsonType, `{` + repeat(`"m17":1,"b":true,`) + `"model":"m"}`},
		"form":         {formType, "x=" + repeat("a+b%20") + "&model=m"},
		"small pairs":  {formType, repeat("k17=1&") + "model=m"},
		"multipart":    {multipartType, part("file", "", repeat("\x00\r\n-\xff sound")) + part("model", "", "m") + lastBoundary},
	}
}

// BenchmarkReader reports the time for a MiB, and how it compares with that of json.Valid. The two take turns, so that
// both get the same machine.
func BenchmarkReader(b *testing.B) {
	fields := enforced("model", "messages.0.role")
	bodies := large(1 << 20)
	for _, name := range slices.Sorted(maps.Keys(bodies)) {
		body := []byte(bodies[name][1])
		headers := request.Values{"content-type": bodies[name][0]}
		b.Run(name, func(b *testing.B) {
			var own, peer time.Duration
			for b.Loop() {
				began := time.Now()
				r := New(fields, headers)
				r.Write(body)
				r.End()
				own += time.Since(began)

				began = time.Now()
				json.Valid(body)
				peer += time.Since(began)
			}
			b.ReportMetric(float64(own)/float64(b.N), "ns/op")
			if json.Valid(body) {
				b.ReportMetric(float64(own)/float64(peer), "of-json.Valid")
			}
		})
	}
}
