package modelusage_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

const (
	streamRequest = `{"stream":true}`
	askingRequest = `{"stream":true,` + options + `}`
)

// relay returns what the client of a chat completion gets, and what it pays.
func relay(body string, chunks ...[]byte) (string, request.Usage) {
	c := post(chatPath, body)
	c.BeginResponse(200, nil)
	var got []byte
	for _, chunk := range chunks {
		out, _ := c.Response(chunk, false)
		got = append(got, out...)
	}
	out, _ := c.Response(nil, true)
	return string(got) + string(out), describe(c, 200, false).Usage
}

func TestOnlyTheAddedUsageEventIsDropped(t *testing.T) {
	before := events(`{"choices":[],"usage":null}`, strings.ReplaceAll(chatChunk, "TEXT", decoy))
	after := ": comment\n\n" + events("[DONE]") + "rest"
	for _, tc := range []struct {
		request, event string
		dropped        bool
	}{
		{streamRequest, events(`{"choices":[ ],` + chatUsage + `}`), true},
		{streamRequest, "id: 7\n" + events(`{`+chatUsage+`,"error":null}`), true},
		{`{"stream":true,"stream_options":{"include_usage":false}}`, events(`{` + chatUsage + `}`), true},
		{askingRequest, events(`{"choices":[],` + chatUsage + `}`), false},
		{streamRequest, events(`{` + chatUsage + `,"choices":[{}]}`), false},
		{streamRequest, events(`{` + chatUsage + `,"error":{}}`), false},
	} {
		for _, lineEnd := range []string{"\n", "\r\n", "\r"} {
			body, want := strings.ReplaceAll(before+tc.event+after, "\n", lineEnd), strings.ReplaceAll(before+after, "\n", lineEnd)
			if !tc.dropped {
				want = body
			}
			for at := range body {
				if got, u := relay(tc.request, []byte(body[:at]), []byte(body[at:])); got != want || u != final(20, 98, 7, 48, "gpt-4o") {
					t.Fatalf("%q, split at %d: %q with %+v", body, at, got, u)
				}
			}
		}
	}
}

func TestOnlyAShortIncompleteEventIsHeld(t *testing.T) {
	c := post(chatPath, streamRequest)
	long := `"` + strings.Repeat("x", 9000)
	if !c.BeginResponse(200, nil) || post(chatPath, askingRequest).BeginResponse(200, nil) || post(chatPath, streamRequest).BeginResponse(400, nil) {
		t.Error("BeginResponse is wrong about a change of the body")
	}
	for _, step := range []struct{ chunk, want string }{
		{": ping\n\ndata: {", ": ping\n\n"},
		{`"choices":[{`, `data: {"choices":[{`},
		{"}]}\r\r", "}]}\r\r"},
		{`data: {"x":`, ""},
		{long, `data: {"x":` + long},
		{`",` + chatUsage + "}\n\n", `",` + chatUsage + "}\n\n"},
	} {
		out, changed := c.Response([]byte(step.chunk), false)
		if string(out) != step.want || changed != (step.want != step.chunk) || c.Holding() == strings.HasSuffix(step.want, step.chunk) {
			t.Fatalf("%.40q becomes %.40q; changed %t, holding %t", step.chunk, out, changed, c.Holding())
		}
	}
}
