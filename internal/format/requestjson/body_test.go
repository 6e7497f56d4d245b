package requestjson_test

import (
	"strings"
	"testing"
)

func TestFieldsOfTheBody(t *testing.T) {
	req, err := read(`{"descriptors": [{"entries": [{"key": "a", "value": "b"}]}], "json": {"Model": "small", "n": 1.0, "e": 1e0, "id": 9007199254740993,
		"stream": true, "none": null, "tags": ["a,b", 2], "params": {"name": "<search>"}, "messages": [{"role": "user"}], "twice": 1, "twice": 2}}`)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"model": "small", "n": "1", "e": "1", "id": "9007199254740993", "stream": "true", "none": "", "tags": "a%2Cb,2",
		"params": "", "params.name": "<search>", "messages.0.role": "user", "missing": "", "twice": "2",
	} {
		if got := req.HTTP.JSON.Get(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestTheBodyIsUnknownWithoutTheField(t *testing.T) {
	for text, known := range map[string]bool{`{}`: false, `{"json": null}`: false, `{"json": {}}`: true} {
		if req, err := read(text); err != nil || (req.HTTP.JSON != nil) != known {
			t.Errorf("%s: the body is known: %v, want %v (%v)", text, !known, known, err)
		}
	}
}

func TestBodiesThatLimitsCannotRead(t *testing.T) {
	for body, want := range map[string]string{
		`"model"`: "json is no object", `[1]`: "json is no object",
		`{"a": [{"model": "x", "MODEL": "y"}]}`:                                              `several spellings of the name "a.0.model"`,
		`{"a.b": 1, "a": {"b": 2}}`:                                                          `several spellings of the name "a.b"`,
		`{"a": {"model": "` + strings.Repeat("x", 1025) + `"}}`:                              `the field "a.model" of json is longer than 1 KiB`,
		`{"tags": ["` + strings.Repeat(",", 200) + `", "` + strings.Repeat(",", 200) + `"]}`: `the field "tags" of json is longer than 1 KiB`,
		`{"n": [1e300, 1e300, 1e300, 1e300]}`:                                                `the field "n" of json is longer than 1 KiB`,
		`{"a":` + strings.Repeat("[", 5000) + strings.Repeat("]", 5000) + `}`:                "json cannot be read",
	} {
		if _, err := read(`{"json": ` + body + `}`); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: the error is %v, want %q", body, err, want)
		}
	}
}
