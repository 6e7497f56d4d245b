package requestjson_test

import (
	"encoding/json"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/request"
)

// read returns the request that a JSON text describes.
func read(text string) (*request.Request, error) {
	var r requestjson.Request
	if err := requestjson.Decode(strings.NewReader(text), &r); err != nil {
		return nil, err
	}
	req := &request.Request{Cost: 1}
	return req, r.Fill(req, &request.HTTP{})
}

func TestFill(t *testing.T) {
	user := []request.Entry{{Key: "user", Value: "u"}}
	nothing := request.Values(nil)
	login := request.HTTP{
		Method: "POST", Path: "/login", RawPath: "//login", AmbiguousPath: true, Host: "shop.example", Source: "203.0.113.9",
		Headers: request.Values{}, Query: request.Values(nil),
	}
	for text, want := range map[string]request.Request{
		``:   {Cost: 1, HTTP: &request.HTTP{Headers: request.Values{}, Query: nothing}},
		`{}`: {Cost: 1, HTTP: &request.HTTP{Headers: request.Values{}, Query: nothing}},
		`{"method": "GET", "path": "/", "host": "Shop.Example", "query": {"p": "1"}, "headers": {"X-Api-Key": "alice"}, "source": {"address": "10.0.0.1"}, "cost": 0}`: {
			HTTP: &request.HTTP{Method: "GET", Path: "/", RawPath: "/", Host: "shop.example", Source: "10.0.0.1", Headers: request.Values{"x-api-key": "alice"}, Query: request.Values{"p": "1"}},
		},
		`{"descriptors": [{"entries": [{"key": "user", "value": "u"}], "cost": -2}, {"entries": [{"key": "user", "value": "u"}]}]}`: {
			Cost: 1, Descriptors: []request.Descriptor{{Entries: user, Cost: -2, HasCost: true}, {Entries: user}},
		},
		`{"path": "/", "descriptors": [{"entries": [{"key": "user", "value": "u"}]}]}`: {
			Cost: 1, HTTP: &request.HTTP{Path: "/", RawPath: "/", Headers: request.Values{}, Query: nothing}, Descriptors: []request.Descriptor{{Entries: user}},
		},
		`{"method": "post", "path": "//login", "host": "Shop.example:8443", "source": {"address": "203.0.113.9:50001"}}`: {Cost: 1, HTTP: &login},
		`{"method": "Post", "path": "https://shop.example//login", "source": {"address": "::ffff:203.0.113.9"}}`:         {Cost: 1, HTTP: &login},
		`{"path": "/100%", "headers": {"X-Plan": "free", "x-plan": "free"}}`: {
			Cost: 1, HTTP: &request.HTTP{Path: "/100%", RawPath: "/100%", Headers: request.Values{"x-plan": "free"}, Query: nothing},
		},
	} {
		got, err := read(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if diff := cmp.Diff(&want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", text, diff)
		}
	}
}

func TestClaimsAndRoute(t *testing.T) {
	req, err := read(`{"jwt": {"iss": "https://a", "id": 7, "groups": ["x", "y"]}, "route": {"name": "cart", "rule": "checkout"},
		"descriptors": [{"entries": [{"key": "k", "value": "v"}]}]}`)
	if err != nil {
		t.Fatal(err)
	}
	jwt := req.HTTP.JWT
	got := []string{jwt.Claim("https://a", "id"), jwt.Claim("", "groups"), jwt.Claim("https://b", "id"), req.HTTP.Route.Name, req.HTTP.Route.Rule}
	if diff := cmp.Diff([]string{"7", "x,y", "", "cart", "checkout"}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestParametersOfThePath(t *testing.T) {
	for text, want := range map[string]string{
		`{"path": "/login?page=1"}`:                           "1",
		`{"path": "/login?page=1", "query": {"x": "2"}}`:      "1",
		`{"path": "/login?page=1", "query": {"page": "2"}}`:   "2",
		`{"path": "/login?page=1", "query": {"page": ""}}`:    "",
		`{"path": "/login?page=%31&page=2#page=3", "cost":1}`: "1",
	} {
		got, err := read(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if page := request.Find(got.HTTP.Query, "page"); page != want || got.HTTP.Path != "/login" {
			t.Errorf("%s: path %q, page %q, want /login, %q", text, got.HTTP.Path, page, want)
		}
		if page := maps.Collect(got.HTTP.Query.(request.Lister).All())["page"]; page != want {
			t.Errorf("%s: page %q in the list, want %q", text, page, want)
		}
	}
}

func TestOneHeaderHasOneValue(t *testing.T) {
	_, err := read(`{"headers": {"X-Api-Key": "alice", "x-api-key": "bob", "other": ""}}`)
	want := `headers has different values for "X-Api-Key" and "x-api-key", which is one header: send it once`
	if err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

// Accepted requests are within the bounds, and their JSON can be read again.
func FuzzRequest(f *testing.F) {
	f.Add(`{"path": "/", "headers": {"A": "b"}, "cost": -1, "descriptors": [{"entries": [{"key": "k", "value": ""}], "cost": 9}]}`)
	f.Add(`{"descriptors": [{"entries": []}]}`)
	f.Add(`{"query": null, "source": {}} {}`)
	f.Fuzz(func(t *testing.T, text string) {
		var r requestjson.Request
		if requestjson.Decode(strings.NewReader(text), &r) != nil {
			return
		}
		req := &request.Request{}
		if r.Fill(req, &request.HTTP{}) != nil {
			return
		}
		if len(req.Descriptors) > request.MaxDescriptors {
			t.Fatalf("%d descriptors", len(req.Descriptors))
		}
		for _, d := range req.Descriptors {
			if len(d.Entries) == 0 {
				t.Fatal("a descriptor without entries")
			}
		}
		again, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := read(string(again)); err != nil {
			t.Fatalf("%s was accepted, but its JSON is not: %v", again, err)
		}
	})
}

func TestJSONAsPeopleWriteIt(t *testing.T) {
	var r requestjson.Request
	if err := requestjson.Decode(strings.NewReader("\ufeff"+`{"cost": 2}`), &r); err != nil || *r.Cost != 2 {
		t.Errorf("with a byte-order mark: %v", err)
	}
	if err := requestjson.Decode(strings.NewReader(`{"cost": 1.0}`), &r); err == nil || !strings.Contains(err.Error(), "cost is a number 1.0: write a whole number") {
		t.Errorf("a cost of 1.0: %v", err)
	}
}

func TestAValueOfTheWrongTypeIsNamedByItsField(t *testing.T) {
	for body, want := range map[string]string{
		`{"timeout": 120}`:                 "timeout has a number: write text in quotes",
		`{"keepEstimate": "true"}`:         "keepEstimate is a string: write true or false, without quotes",
		`{"cost": "12"}`:                   "cost is a string: write a whole number such as 1, without a point or quotes",
		`{"descriptors": {"entries": []}}`: "descriptors has an object: write an array in [ ]",
		`{"headers": ["x-api-key"]}`:       "headers has an array: write an object in { }",
		`{"source": {"address": 1}}`:       "source.address has a number: write text in quotes",
		`[]`:                               "it has an array: write an object in { }",
	} {
		var call struct {
			requestjson.Request
			Timeout      string `json:"timeout"`
			KeepEstimate bool   `json:"keepEstimate"`
		}
		if err := requestjson.Decode(strings.NewReader(body), &call); err == nil || err.Error() != want {
			t.Errorf("%s: error %q, want %q", body, err, want)
		}
	}
}
