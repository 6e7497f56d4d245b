package testfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/sluice-dev/sluice/internal/format/requestjson"
	"github.com/sluice-dev/sluice/internal/policy/capability"
	"github.com/sluice-dev/sluice/internal/request"
)

const (
	maxSize = 1 << 20 // of a file, in bytes

	// maxRequests is the number of requests in a test. So many take a few seconds.
	maxRequests = 100_000

	// maxDuration is the virtual time that a test may take. With the latest start, the clock is far from overflowing.
	maxDuration = 10 * 365 * 24 * time.Hour

	// maxTokens is above any quota.
	maxTokens = 1e18
)

// defaultStart begins a day, a week, a month and a year.
var defaultStart = time.Date(2029, time.January, 1, 0, 0, 0, 0, time.UTC)

// Parse reads the tests in a text of UTF-8. The error has the path, the line and the field of the first mistake.
func Parse(path string, text []byte) (*File, error) {
	root, err := document(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	f := readFile(node{Place{path, root.Line, "the file"}, root, &err})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// document returns the only YAML document in a text.
func document(text []byte) (*yaml.Node, error) {
	if len(text) > maxSize {
		return nil, fmt.Errorf("the file has more than %d bytes: split it", maxSize)
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errors.New("this is not a test file: write YAML, in UTF-8 or in UTF-16 with its byte-order mark")
	}
	var root *yaml.Node
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var next yaml.Node
		room := maxExpanded
		switch err := d.Decode(&next); {
		case errors.Is(err, io.EOF) && root == nil:
			return nil, errors.New("the file is empty: write policies and tests")
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, explainSyntax(err, text)
		case next.Content[0].Tag == "!!null":
		case root != nil:
			return nil, fmt.Errorf("line %d begins a second document: move it to a file of its own", next.Line)
		case !fits(&next, 0, &room):
			return nil, errors.New("the file is nested too deeply, or its aliases make it too large: write the values out")
		default:
			root = next.Content[0]
		}
	}
}

// bareQuery matches a value with a question mark inside { }. The parser rejects it, but names an earlier line.
var bareQuery = regexp.MustCompile(`(?m)^[^#\n]*\{[^#\n]*: (/[^\s"',{}]*\?[^\s"',{}]*)`)

// explainSyntax adds the likely cause to an error of the YAML parser.
func explainSyntax(err error, text []byte) error {
	if at := bareQuery.FindSubmatchIndex(text); at != nil {
		err = fmt.Errorf("%w\nline %d of the file needs quotes: write %.100q", err, 1+bytes.Count(text[:at[2]], []byte("\n")), text[at[2]:at[3]])
	}
	return err
}

func readFile(n node) *File {
	f := &File{}
	const isObject = "if this is a policy, write a test file that lists it under policies"
	n.read("{policies: [../policy.yaml], tests: [...]}", fields{
		"policies": func(n node) {
			for _, item := range n.oneOrMore() {
				f.Policies = append(f.Policies, item.value())
			}
		},
		"tables": func(n node) {
			for _, e := range n.entries("{customers: customers.csv}") {
				f.Tables = append(f.Tables, Table{e.name, e.value()})
			}
		},
		"frontEnd": func(n node) {
			var err error
			if f.FrontEnd, err = capability.Find(n.text()); err != nil {
				n.fail("%w", err)
			}
		},
		"tests": func(n node) {
			lines := map[string]int{}
			for _, item := range n.list("test") {
				t := readTest(item)
				if line := lines[t.Name]; line != 0 {
					item.fail("the test in line %d has the same name: rename one", line)
				}
				f.Tests = append(f.Tests, t)
				lines[t.Name] = t.Line
			}
		},
	}, map[string]string{"apiVersion": isObject, "kind": isObject})
	if f.Policies == nil {
		n.fail("policies is missing: add the files to test, such as policies: [../policy.yaml]")
	} else if f.Tests == nil {
		n.fail("tests is missing: add a list of tests, each with a name and steps")
	}
	return f
}

func readTest(n node) Test {
	t := Test{Place: n.Place, Start: defaultStart}
	n.read("{name: ..., steps: [...]}", fields{
		"name": func(n node) { t.Name = n.value().Text },
		"start": func(n node) {
			var err error
			if t.Start, err = time.Parse(time.RFC3339, n.text()); err != nil || t.Start.Year() < 2000 || t.Start.Year() > 2100 {
				n.fail("%.40q: write a time from 2000 to 2100 with its zone, such as 2029-03-01T12:00:00Z", n.yaml.Value)
			}
		},
		"steps": func(n node) { t.Steps = readSteps(n) },
	}, nil)
	if t.Name == "" {
		n.fail("name is missing: add one that says what the test shows")
	} else if t.Steps == nil {
		n.fail("steps is missing: add a list of steps, each with request and expect")
	}
	return t
}

func readSteps(n node) (steps []Step) {
	var previous Step
	requests := 0
	hours := 0.0
	for _, item := range n.list("step") {
		s := readStep(item, &previous)
		requests += s.Repeat
		hours += s.After.Hours() + float64(s.Repeat-1)*s.Every.Hours()
		if requests > maxRequests {
			item.fail("the test has more than %d requests: lower repeat, and give the requests a higher cost", maxRequests)
		} else if hours > maxDuration.Hours() {
			item.fail("the test takes more than %.0fh: shorten after or every", maxDuration.Hours())
		}
		steps = append(steps, s)
		previous = s
	}
	return steps
}

func readStep(n node, previous *Step) Step {
	s := Step{Place: n.Place, Repeat: 1}
	n.read("{request: {path: /}, expect: {status: 200}}", fields{
		"after":    func(n node) { s.After = n.duration() },
		"every":    func(n node) { s.Every = n.duration() },
		"repeat":   func(n node) { s.Repeat = int(n.number(1, maxRequests)) },
		"request":  func(n node) { s.Request = readRequest(n) },
		"response": func(n node) { s.Response = readResponse(n) },
		"expect":   func(n node) { s.Expect = readExpect(n) },
	}, nil)
	if s.Request == nil {
		s.Request = previous.Request
		s.Response = cmp.Or(s.Response, previous.Response)
	}
	s.Response = cmp.Or(s.Response, newResponse())
	switch {
	case s.Expect.Written == "" && s.After > 0:
		n.fail("it expects nothing: add expect, or move after into the next step")
	case s.Expect.Written == "":
		n.fail("it expects nothing: add expect, such as expect: {status: 200}")
	case s.Request == nil:
		n.fail("the first step has no request: add one, such as request: {path: /}")
	case s.Every > 0 && s.Repeat == 1:
		n.fail("every is the time between repeated requests: add repeat, or write after")
	}
	return s
}

// requestAdvice is for the names that flags and expressions suggest.
var requestAdvice = map[string]string{
	"jwt":     "write claims",
	"route":   "write target, such as target: httproute/cart",
	"query":   "write it in path, such as path: '/search?q=shoes'",
	"cookie":  "write a header, such as headers: {Cookie: session=1}",
	"cookies": "write a header, such as headers: {Cookie: session=1}",
}

func readRequest(n node) *Request {
	r := &Request{Place: n.Place}
	f := &r.Fields
	text := func(to *string) func(node) { return func(n node) { *to = n.value().Text } }
	n.read("{method: POST, path: /login}", withBody(&r.Body, fields{
		"target": text(&r.Target), "namespace": text(&r.Namespace), "gateway": text(&r.Gateway), "domain": text(&r.Domain),
		"host": text(&f.Host),
		"method": func(n node) {
			f.Method = strings.ToUpper(n.value().Text)
			if strings.ContainsAny(f.Method, " /") {
				n.fail("%.40q: write only the method, such as POST, and the rest in path", f.Method)
			}
		},
		"path": func(n node) {
			f.Path = n.text()
			if !strings.HasPrefix(f.Path, "/") {
				n.fail("%.40q: begin it with /, and write a host in host", f.Path)
			}
		},
		"source": func(n node) {
			f.Source.Address = n.text()
			if _, err := netip.ParseAddr(f.Source.Address); err != nil {
				n.fail("%.40q: write an IP address, such as 192.0.2.1", f.Source.Address)
			}
		},
		"principal": func(n node) { f.Source.Principal = request.Principal(n.text()) },
		"headers":   func(n node) { f.Headers = n.headers() },
		"claims": func(n node) {
			if json.Unmarshal(n.object("{sub: alice}"), &f.JWT) != nil {
				n.fail("a number is too large: write it in quotes")
			}
		},
		"descriptors": func(n node) { f.Descriptors = readDescriptors(n) },
		"cost":        func(n node) { f.Cost = new(n.number(-maxTokens, maxTokens)) },
		"maxWait":     func(n node) { r.MaxWait = n.duration() },
	}), requestAdvice)
	r.setDefaults()
	if err := f.Fill(new(request.Request), new(request.HTTP)); err != nil {
		n.fail("%w", err)
	}
	return r
}

// setDefaults completes an HTTP request. It leaves a request with only descriptors as it is.
func (r *Request) setDefaults() {
	f := &r.Fields
	if f.Descriptors != nil && r.Target+f.Method+f.Path+f.Host+f.Source.Address == "" && f.Source.Principal == "" && f.Headers == nil && f.JWT == nil && r.Body == nil {
		return
	}
	f.Method, f.Path = cmp.Or(f.Method, http.MethodGet), cmp.Or(f.Path, "/")
	f.Host, f.Source.Address = cmp.Or(f.Host, f.Headers["host"], "example.com"), cmp.Or(f.Source.Address, "192.0.2.1")
	r.ProxyHeaders = map[string]string{"host": f.Host, "x-forwarded-for": f.Source.Address, "x-forwarded-proto": "https"}
	if r.Body != nil {
		r.ProxyHeaders["content-length"] = strconv.Itoa(len(r.Body))
	}
	if json.Valid(r.Body) {
		r.ProxyHeaders["content-type"] = "application/json"
	}
}

func readDescriptors(n node) (all []requestjson.Descriptor) {
	for _, item := range n.oneOrMore() {
		var d requestjson.Descriptor
		for _, e := range item.entries("{user: alice}") {
			d.Entries = append(d.Entries, requestjson.Entry{Key: e.name, Value: e.text()})
		}
		all = append(all, d)
	}
	return all
}

// withBody adds the two ways to write a body.
func withBody(body *[]byte, known fields) fields {
	set := func(n node, content []byte) {
		if *body != nil {
			n.fail("json and body both set the body: remove one")
		}
		*body = content
	}
	known["json"] = func(n node) { set(n, n.object("{model: small}, or put a text into body")) }
	known["body"] = func(n node) { set(n, []byte(n.text())) }
	return known
}

func newResponse() *Response { return &Response{Status: http.StatusOK, Headers: map[string]string{}} }

func readResponse(n node) *Response {
	r := newResponse()
	n.read("{status: 401}", withBody(&r.Body, fields{
		"status":   func(n node) { r.Status = n.status() },
		"headers":  func(n node) { r.Headers = n.headers() },
		"trailers": func(n node) { r.Trailers = n.headers() },
		"after":    func(n node) { r.After = n.duration() },
	}), nil)
	if r.Body != nil {
		r.Headers["content-type"] = cmp.Or(r.Headers["content-type"], "application/json")
	}
	return r
}

func (n node) status() int { return int(n.number(http.StatusOK, 599)) }

func readExpect(n node) (e Expect) {
	n.read("{status: 429}", fields{
		"outcome": func(n node) {
			all := []string{request.Admitted.String(), request.Denied.String(), request.NotLimited.String()}
			e.Outcome = n.text()
			if !slices.Contains(all, e.Outcome) {
				n.fail("%.40q: write one of %s", e.Outcome, strings.Join(all, ", "))
			}
		},
		"status": func(n node) { e.Status = n.status() },
		"limit":  func(n node) { e.Limit = n.value() },
		"retryAfter": func(n node) {
			e.RetryAfter = n.duration()
			if e.RetryAfter == 0 || e.RetryAfter%time.Second != 0 {
				n.fail("the header Retry-After has whole seconds: round up, to at least 1s")
			}
		},
		"waited":   func(n node) { e.Waited = new(n.duration()) },
		"emptyKey": func(n node) { e.EmptyKey = new(n.boolean()) },
		"wouldDeny": func(n node) {
			e.WouldDeny = []Value{}
			for _, item := range n.oneOrMore() {
				e.WouldDeny = append(e.WouldDeny, item.value())
			}
		},
		"remaining": func(n node) {
			for _, l := range n.entries("{LIMIT: 4}, with the name of the limit") {
				e.Remaining = append(e.Remaining, Remaining{Value{Place{n.File, l.Line, n.Field}, l.name}, l.number(0, maxTokens)})
			}
			if e.Remaining == nil {
				n.fail("it names no limit: write {LIMIT: 4}, or remove the field")
			}
		},
	}, nil)
	if written := n.oneLine(); written != "{}" {
		e.Written = written
	}
	return e
}
