package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// responsePolicies read claims, routes and responses.
const responsePolicies = `apiVersion: sluice.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: own, namespace: shop}
spec:
  domain: own
  jwt: {issuer: login}
  usage: {format: OpenAI}
  limits:
  - {name: user, when: ["request.path == '/own/user'"], key: ["jwt['user.id']"], rate: {requests: 1000, per: 8760h}}
  - {name: route, when: ["request.path.startsWith('/own/route/')"], key: [route.namespace, route.name], rate: {requests: 1000, per: 8760h}}
  - {name: cookie, when: ["request.path == '/own/cookie'"], key: ["request.cookies['id']"], rate: {requests: 1000, per: 8760h}}
  - name: failures
    when: ["request.path == '/own/login'"]
    key: ["request.headers['x-user']"]
    rate: {requests: 1000, per: 8760h}
    cost: "response.status == 401 ? 1 : 0"
  - name: rows
    when: ["request.path == '/own/rows'"]
    key: ["request.headers['x-user']"]
    rate: {requests: 1000, per: 8760h}
    cost: "int(response.trailers['x-rows']) * int(response.headers['x-price']) + size(request.method)"
  - name: tokens
    when: ["request.path.endsWith('/completions')"]
    key: ["request.headers['x-user']"]
    rate: {requests: 1000, per: 8760h}
    cost: usage.input + 2*usage.output
    sharing: Exact
`

// ownBudget is the burst of the limits in responsePolicies, and modelCost what the limit tokens takes for a response of serveModel.
const ownBudget, modelCost = 1000, 25 + 2*15

// bufferFilter returns a filter that keeps the whole body of a request, on the routes that enable it.
func bufferFilter(name string) object {
	return object{"name": name, "disabled": true, "typed_config": object{"@type": filters + "http.buffer.v3.Buffer", "max_request_bytes": 1 << 22}}
}

func responseRoutes() (routes []object) {
	add := func(prefix, cluster string) object {
		routes = append(routes, routeWith(prefix, cluster, object{"domain": "own"}))
		return routes[len(routes)-1]
	}
	for _, name := range []string{"cart", "orders"} {
		add("/own/route/"+name, "app")["name"] = "httproute/shop/" + name + "/rule/0/match/0/*" // as Envoy Gateway names it
	}
	for _, name := range []string{"buffer-before", "buffer-after"} {
		add("/own/"+name, "app")["typed_per_filter_config"].(object)[name] = object{"@type": "type.googleapis.com/envoy.config.route.v3.FilterConfig", "config": object{}}
	}
	add("/own/http1", "app")
	add("/own/", "app-http2")
	return routes
}

// serveModel answers like a login, a database and a language model.
func serveModel(w http.ResponseWriter, r *http.Request) {
	var body struct {
		Status       int
		Stream, Hang bool
		Options      struct {
			IncludeUsage bool `json:"include_usage"`
		} `json:"stream_options"`
	}
	const usage = `{"choices":[],"usage":{"prompt_tokens":25,"completion_tokens":15}}`
	switch err := json.NewDecoder(r.Body).Decode(&body); {
	case errors.Is(err, io.EOF):
	case err != nil || r.Header.Get("Accept-Encoding") != "identity" && strings.HasSuffix(r.URL.Path, "/completions"):
		w.WriteHeader(http.StatusBadRequest)
	case body.Status != 0:
		w.WriteHeader(body.Status)
	case r.URL.Path == "/own/rows":
		w.Header().Set("X-Price", "3")
		w.Header().Set("Trailer", "X-Rows")
		defer w.Header().Set("X-Rows", "7")
		w.WriteHeader(http.StatusOK)
	case !body.Stream:
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"padding":"%s",%s`, strings.Repeat("x", 1<<20), usage[1:])
	default:
		w.Header().Set("Content-Type", "text/event-stream")
		for range 3 {
			fmt.Fprint(w, "data: {\"choices\":[{\"delta\":{\"content\":\"word\"}}]}\n\n")
			_ = http.NewResponseController(w).Flush()
		}
		if body.Hang {
			<-r.Context().Done()
			return
		}
		if body.Options.IncludeUsage {
			fmt.Fprint(w, "data: "+usage+"\n\n")
		}
		fmt.Fprint(w, "data: [DONE]\n\n")
	}
}

// checkResponseCosts sends each request for a new client.
func (g *guests) checkResponseCosts() error {
	refusing := `{"stream_options":{"include_usage":false},"messages":"` + strings.Repeat("x", 300<<10) + `","stream":true}`
	var errs []error
	for i, c := range []struct {
		path, body string
		cost       int
	}{
		{"/own/login", `{"status":401}`, 1},
		{"/own/login", `{"status":200}`, 0},
		{"/own/rows", `{}`, 7*3 + len("POST")},
		{"/own/chat/completions", `{}`, modelCost},
		{"/own/chat/completions", `{"status":500}`, 0},
		{"/own/chat/completions", `{"stream":true}`, modelCost},
		{"/own/chat/completions", refusing, modelCost},
		{"/own/http1/completions", refusing, modelCost},
		{"/own/buffer-before/completions", refusing, modelCost},
		{"/own/buffer-after/completions", refusing, modelCost},
	} {
		if err := g.checkResponseCost(c.path, "user-"+strconv.Itoa(i), c.body, c.cost); err != nil {
			errs = append(errs, fmt.Errorf("%s with %.40s: %w", c.path, c.body, err))
		}
	}
	return errors.Join(errs...)
}

func (g *guests) checkResponseCost(path, user, body string, cost int) error {
	if _, err := g.taken(path, http.Header{"X-User": {user}}, body); err != nil {
		return err
	}
	return g.awaitBalance(path, user, cost, cost)
}

// awaitBalance waits until the enforcer of the pool shows that a client has taken a number of tokens within a range.
func (g *guests) awaitBalance(path, user string, least, most int) error {
	return g.Eventually("the cost to count", func() error {
		body := fmt.Sprintf(`{"path": %q, "headers": {"x-user": %q}, "cost": 0}`, path, user)
		resp, err := g.post(g.Context, "http://"+g.pool.HTTP+"/v1/check/own", nil, body)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if taken, err := takenOf(resp); err != nil || taken < least || taken > most {
			return errors.Join(fmt.Errorf("it costs %d, want %d to %d", taken, least, most), err)
		}
		return nil
	})
}

// checkAbort leaves a stream before its usage. It pays for a few words, and not the maximum that it has reserved.
func (g *guests) checkAbort() error {
	const path = "/own/chat/completions"
	ctx, leave := context.WithCancel(g.Context)
	defer leave()
	resp, err := g.post(ctx, "http://"+g.envoys[0].traffic+path, http.Header{"X-User": {"leaves"}}, `{"stream":true,"hang":true}`)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	estimate, err := takenOf(resp)
	if err == nil {
		_, err = bufio.NewReader(resp.Body).ReadString('\n')
	}
	if err != nil || estimate < 1 {
		return errors.Join(fmt.Errorf("the stream reserves %d", estimate), err)
	}
	leave()
	return g.awaitBalance(path, "leaves", 2, 20)
}

// taken sends a request to the first Envoy, and returns what its client has taken of ownBudget.
func (g *guests) taken(path string, header http.Header, body string) (int, error) {
	resp, err := g.post(g.Context, "http://"+g.envoys[0].traffic+path, header, body)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode == http.StatusBadRequest {
		return 0, errors.Join(fmt.Errorf("the status is %d", resp.StatusCode), err)
	}
	return takenOf(resp)
}

func takenOf(resp *http.Response) (int, error) {
	left, err := strconv.Atoi(resp.Header.Get("X-RateLimit-Remaining"))
	return ownBudget - left, err
}

func (g *guests) post(ctx context.Context, url string, header http.Header, body string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if header != nil {
		req.Header = header
	}
	return client.Do(req)
}
