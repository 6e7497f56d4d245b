package openapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/gorillamux"
)

// checker sends calls, and compares them and their answers with the description.
type checker struct {
	t      *testing.T
	doc    *openapi3.T
	router routers.Router

	// seen has what occurred: "OPERATION STATUS", "header NAME" and "field NAME".
	seen map[string]bool
}

// newChecker gets the description from an enforcer, without credentials, and validates it.
func newChecker(t *testing.T, url string) *checker {
	t.Helper()
	resp := call{route: "GET /v1/openapi.json"}.do(t, url)
	doc, err := openapi3.NewLoader().LoadFromData(resp.body)
	if err == nil {
		err = doc.Validate(t.Context(), openapi3.EnableSchemaFormatValidation())
	}
	if err != nil {
		t.Fatalf("the description (status %d): %v", resp.status, err)
	}
	return &checker{t, doc, must(gorillamux.NewRouter(doc)), map[string]bool{}}
}

// call is a request to an enforcer.
type call struct {
	route   string // method and path
	body    string
	headers []string // names and values

	// invalid means that the description must reject the request too.
	invalid bool
}

func (c call) request(t *testing.T, url string) *http.Request {
	method, path, _ := strings.Cut(c.route, " ")
	req := must(http.NewRequestWithContext(t.Context(), method, url+path, strings.NewReader(c.body)))
	if c.body != "" {
		req.Header.Set("Content-Type", "application/json")
	}
	for pair := range slices.Chunk(c.headers, 2) {
		req.Header.Add(pair[0], pair[1])
	}
	return req
}

// response is the complete answer to a call.
type response struct {
	status int
	header http.Header
	body   []byte
}

func (c call) do(t *testing.T, url string) response {
	t.Helper()
	resp, err := web.Do(c.request(t, url))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	return response{resp.StatusCode, resp.Header, must(io.ReadAll(resp.Body))}
}

// send checks a call, its status and its answer. It returns the answer, if that is a JSON object.
func (c *checker) send(url string, status int, call call) (answer map[string]any) {
	c.t.Helper()
	fail := func(format string, args ...any) {
		c.t.Helper()
		c.t.Errorf("%.60s %.60s: %s", call.route, call.body, fmt.Sprintf(format, args...))
	}
	req := call.request(c.t, url)
	route, parameters, err := c.router.FindRoute(req)
	if err != nil {
		c.t.Fatalf("%s: %v", call.route, err)
	}
	options := &openapi3filter.Options{IncludeResponseStatus: true, SkipSettingDefaults: true, AuthenticationFunc: openapi3filter.NoopAuthenticationFunc}
	in := &openapi3filter.RequestValidationInput{Request: req, PathParams: parameters, Route: route, Options: options}
	if err := openapi3filter.ValidateRequest(c.t.Context(), in); (err != nil) != call.invalid {
		fail("the validation of the request returns %v", err)
	}

	resp := call.do(c.t, url)
	body := resp.body
	if resp.status != status {
		fail("%d %s, want %d", resp.status, body, status)
		return nil
	}
	if err := openapi3filter.ValidateResponse(c.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: status, Header: resp.header, Body: io.NopCloser(bytes.NewReader(body)), Options: options,
	}); err != nil {
		fail("%v", err)
		return nil
	}
	c.seen[fmt.Sprint(route.Operation.OperationID, " ", status)] = true
	described := route.Operation.Responses.Status(status).Value
	missing := c.undescribedHeaders(resp.header, described.Headers)
	mediaType, _, _ := mime.ParseMediaType(resp.header.Get("Content-Type"))
	if content := described.Content[mediaType]; content == nil && len(body) > 0 {
		missing = append(missing, "the body")
	} else if json.Unmarshal(body, &answer) == nil {
		missing = append(missing, c.undescribedFields(answer, content.Schema.Value)...)
	}
	var sent any
	if status == http.StatusOK && json.Unmarshal([]byte(call.body), &sent) == nil {
		missing = append(missing, c.undescribedFields(sent, route.Operation.RequestBody.Value.Content["application/json"].Schema.Value)...)
	}
	if len(missing) > 0 {
		fail("the description of status %d lacks %q", status, missing)
	}
	return answer
}

// generalHeaders say nothing about limits.
var generalHeaders = []string{"Cache-Control", "Connection", "Content-Length", "Content-Type", "Date", "X-Content-Type-Options"}

func (c *checker) undescribedHeaders(got http.Header, described openapi3.Headers) (missing []string) {
	got = got.Clone()
	for name := range described {
		if got.Get(name) != "" {
			c.seen["header "+name] = true
		}
		got.Del(name)
	}
	for name := range got {
		if !slices.Contains(generalHeaders, name) {
			missing = append(missing, name)
		}
	}
	return missing
}

// undescribedFields returns the fields of a value that its schema does not name. Validation accepts them,
// because the schemas of answers stay open for later releases.
func (c *checker) undescribedFields(value any, schema *openapi3.Schema) (missing []string) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			missing = append(missing, c.undescribedFields(item, schema.Items.Value)...)
		}
	case map[string]any:
		for name, field := range value {
			if property := schema.Properties[name]; property != nil {
				c.seen["field "+name] = true
				missing = append(missing, c.undescribedFields(field, property.Value)...)
			} else if len(schema.Properties) > 0 { // otherwise it is a map
				missing = append(missing, name)
			}
		}
	}
	return missing
}

// described returns all that the description has, in the form of checker.seen.
func (c *checker) described() map[string]bool {
	all := map[string]bool{}
	var addFields func(*openapi3.SchemaRef)
	addFields = func(schema *openapi3.SchemaRef) {
		if schema == nil {
			return
		}
		addFields(schema.Value.Items)
		for name, property := range schema.Value.Properties {
			all["field "+name] = true
			addFields(property)
		}
	}
	for _, schema := range c.doc.Components.Schemas {
		addFields(schema)
	}
	for _, path := range c.doc.Paths.Map() {
		for _, operation := range path.Operations() {
			for status, response := range operation.Responses.Map() {
				all[operation.OperationID+" "+status] = true
				for name := range response.Value.Headers {
					all["header "+name] = true
				}
			}
		}
	}
	return all
}
