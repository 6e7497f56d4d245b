package testfile

import (
	"fmt"
	"strings"
	"testing"
)

const head = "policies: [p.yaml]\ntests:\n- name: a\n  steps:\n"

// step returns a file whose only step, in line 5, has some fields.
func step(fields string) string { return head + "  - {" + fields + "}\n" }

func withRequest(fields string) string {
	return step("request: {" + fields + "}, expect: {status: 200}")
}

func withExpect(fields string) string { return step("request: {}, expect: {" + fields + "}") }

// aliasBomb is a short text that stands for a billion values.
func aliasBomb() string {
	text := "a0: &a0 x\n"
	for i := range 9 {
		text += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d,", i), 10))
	}
	return text
}

// mistakes has a part of the error for each text.
var mistakes = []struct{ text, want string }{
	{"# nothing\n", "t.yaml: the file is empty"},
	{"- a\n", "t.yaml:1: the file: write a map"},
	{"apiVersion: v1\n", "t.yaml:1: apiVersion: the file has no such field: if this is a policy"},
	{"policies: p.yaml\n", "tests is missing"},
	{"policies: []\n", "policies is missing"},
	{"policies: p.yaml\ntests: []\n", "t.yaml:2: tests: write a list with at least one test"},
	{"policies: p.yaml\ntests: [{}]\n", "t.yaml:2: test: name is missing"},
	{"policies: p.yaml\ntests: [{name: a}]\n", "t.yaml:2: test: steps is missing"},
	{"tests: [{start: 2029-01-01}]\n", "start: \"2029-01-01\": write a time from 2000 to 2100 with its zone"},
	{"tests: [{start: 2400-01-01T00:00:00Z}]\n", "write a time from 2000 to 2100"},
	{withRequest("") + strings.TrimPrefix(withRequest(""), "policies: [p.yaml]\ntests:\n"), "t.yaml:6: test: the test in line 3 has the same name"},
	{withRequest("") + "---\n" + withRequest(""), "line 6 begins a second document"},
	{"PK\x03\x04\x14\x00", "this is not a test file"},
	{head + "\t- {}\n", "line 5: found character that cannot start any token"},
	{head + "  - request:\n    path: /\n", "t.yaml:5: request: it is empty: indent its fields further"},
	{head + "  - expect: {status: 200}\n    expect: {status: 429}\n", "t.yaml:6: expect: this name appears twice"},
	{strings.Repeat("#", maxSize+1), "more than 1048576 bytes"},
	{aliasBomb(), "its aliases make it too large"},
	{"&a [*a]", "nested too deeply"},

	{step("request: {}"), "t.yaml:5: step: it expects nothing: add expect"},
	{step("after: 1s"), "move after into the next step"},
	{step("expect: {status: 200}"), "the first step has no request"},
	{step("times: 5"), "t.yaml:5: times: step has no such field: write one of after, every, expect, repeat, request, response"},
	{step("after: 5"), "t.yaml:5: after: 5 has no unit: write 5s"},
	{step("after: 1d"), "or 24h for a day"},
	{step("after: -1s"), "write a duration from 0s"},
	{step("repeat: 0"), `repeat: "0": write a whole number from 1 to 100000`},
	{step("repeat: 1000000000000"), "write a whole number from 1 to 100000"},
	{withRequest("") + "  - {repeat: 100000, expect: {status: 200}}\n", "t.yaml:6: step: the test has more than 100000 requests"},
	{step("request: {}, repeat: 100000, every: 80000h, expect: {status: 200}"), "the test takes more than 87600h"},
	{step("request: {}, every: 1s, expect: {status: 200}"), "add repeat, or write after"},

	{withRequest("jwt: {}"), "jwt: request has no such field: write claims"},
	{withRequest("method: GET /"), "write only the method"},
	{withRequest("path: login"), "begin it with /"},
	{withRequest("path: /a?b=c"), `line 5 of the file needs quotes: write "/a?b=c"`},
	{withRequest("source: 192.0.2"), "write an IP address"},
	{withRequest("domain: ''"), "domain: the value is empty"},
	{withRequest("host: [a]"), "host: write one value"},
	{withRequest("headers: ['A: b']"), "headers: write a map"},
	{withRequest("headers: {A: b, a: c}"), "this header appears twice"},
	{withRequest("headers: {A:b}"), "with a space after the colon"},
	{withRequest("claims: {sub=alice}"), "sub=alice: the value is missing"},
	{withRequest("json: {}, body: a"), "json and body both set the body"},
	{withRequest("json: a"), "or put a text into body"},
	{withRequest("descriptors: [{}]"), "descriptors[0].entries is empty"},

	{withExpect(""), "it expects nothing"},
	{withExpect("status:429"), "write a space after the colon"},
	{withExpect("status: 42"), "from 200 to 599"},
	{withExpect("limit: "), "limit: the value is missing"},
	{withExpect("outcome: allowed"), "write one of admitted, denied, not_limited"},
	{withExpect("retryAfter: 1.5s"), "has whole seconds"},
	{withExpect("remaining: 4"), "with the name of the limit"},
	{withExpect("remaining: {}"), "it names no limit"},
}

func TestAMistakeIsNamedWithItsCorrection(t *testing.T) {
	for _, m := range mistakes {
		if _, err := Parse("t.yaml", []byte(m.text)); err == nil || !strings.Contains(err.Error(), m.want) {
			t.Errorf("%.200q: error %v, want one with %q", m.text, err, m.want)
		}
	}
}

func TestValuesStayAsWritten(t *testing.T) {
	f, err := Parse("t.yaml", []byte(withRequest(`headers: {A: 1.10}, json: {id: 007, n: 1.50, s: "1", day: 2029-01-01, no: False, l: [~, {}]}`)))
	if err != nil {
		t.Fatal(err)
	}
	r := f.Tests[0].Steps[0].Request
	if want := `{"id":"007","n":1.50,"s":"1","day":"2029-01-01","no":false,"l":[null,{}]}`; string(r.Body) != want || r.Fields.Headers["a"] != "1.10" {
		t.Errorf("the body is %s and the headers are %v, want %s and 1.10", r.Body, r.Fields.Headers, want)
	}
}

func FuzzParse(f *testing.F) {
	for _, m := range mistakes {
		if len(m.text) < 1000 {
			f.Add([]byte(m.text))
		}
	}
	f.Add([]byte(step("request: &r {claims: {a: [1]}}, response: {json: {<<: *r}}, expect: {wouldDeny: a, remaining: {a: 1}}")))
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := Parse("t.yaml", text)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "t.yaml:") {
				t.Errorf("the error does not name the file: %v", err)
			}
			return
		}
		for _, test := range file.Tests {
			for _, s := range test.Steps {
				if s.Request == nil || s.Response == nil || s.Expect.Written == "" || s.Repeat < 1 || s.Repeat > maxRequests || s.After < 0 {
					t.Errorf("a step cannot run: %+v", s)
				}
			}
		}
	})
}
