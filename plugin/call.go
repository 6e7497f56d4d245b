package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
)

// maxAnswer is the highest number of bytes to read from an answer.
const maxAnswer = 64 << 20

// changePatience is the timeout of a reset or a restore. The enforcer answers when it has saved the change, and an admission webhook
// can delay that write, and the one before it, by 30 s each.
const changePatience = 75 * time.Second

// refusal is an HTTP answer with an error.
type refusal struct {
	code    int
	message string

	// apiServer reports whether the answer comes from the API server. Otherwise it comes from an
	// enforcer, or from a proxy on the way.
	apiServer bool
}

// Error returns the message.
func (r *refusal) Error() string { return r.message }

// forbidden reports whether an error means that the user lacks a permission.
func forbidden(err error) bool {
	var r *refusal
	return errors.As(err, &r) && r.apiServer && r.code == http.StatusForbidden
}

// call makes an HTTP call, with body as JSON unless it is nil, and decodes the JSON answer into
// into.
func call(ctx context.Context, client *http.Client, method, url string, body, into any) error {
	resp, err := send(ctx, client, method, url, http.Header{}, body)
	if err != nil {
		return err
	}
	return decode(resp, into)
}

// decode reads the JSON of an answer, and closes its body.
func decode(resp *http.Response, into any) error {
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return incomplete(err)
	}
	if err := json.Unmarshal(text, into); err != nil {
		return fmt.Errorf("the answer is not from an enforcer: %w", err)
	}
	return nil
}

func incomplete(err error) error { return fmt.Errorf("the answer is incomplete: %w", err) }

// send makes an HTTP call, and returns the answer if its code means success. The caller closes its body.
func send(ctx context.Context, client *http.Client, method, url string, header http.Header, body any) (*http.Response, error) {
	var sent bytes.Buffer
	if body != nil {
		if err := json.NewEncoder(&sent).Encode(body); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, url, &sent)
	if err != nil {
		return nil, err
	}
	req.Header = header
	req.Header.Set("Accept", "application/json")
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	if method == http.MethodPut {
		patient := *client
		patient.Timeout = changePatience
		client = &patient
	}
	resp, err := client.Do(req)
	if err != nil || resp.StatusCode/100 == 2 {
		return resp, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return nil, incomplete(err)
	}
	return nil, refusalOf(resp, text)
}

// refusalOf reads an error from an answer. It can be a Status of the API server, a problem of an
// enforcer, or the text of a proxy.
func refusalOf(resp *http.Response, text []byte) *refusal {
	var answer struct{ Kind, Message, Detail string }
	_ = json.Unmarshal(text, &answer)
	r := &refusal{code: resp.StatusCode, apiServer: answer.Kind == "Status"}
	switch {
	case r.apiServer:
		r.message = answer.Message
	case answer.Detail != "":
		r.message = answer.Detail
	case r.code == http.StatusNotFound:
		r.message = fmt.Sprintf("404 Not Found: the server has no %s: install Sluice, or upgrade it to the release of this plugin", resp.Request.URL.Path)
	default:
		line, _, _ := strings.Cut(strings.TrimSpace(string(text)), "\n")
		r.message = strings.TrimSuffix(resp.Status+": "+line, ": ")
	}
	return r
}

// enforcer is an enforcer that the plugin can call.
type enforcer struct {
	name   string
	url    string // URL of its admin port, or of the API server's proxy for it
	client *http.Client
	tokens *tokens
	route  *podRoute // nil unless url is at the API server

	protected bool // it is known to need a token
	team      bool // the command needs only what it shows about the namespace of the policies

	search string // see inspect.SearchHeader
}

// call calls the enforcer.
func (e enforcer) call(ctx context.Context, method, path string, body, into any) error {
	resp, err := e.send(ctx, method, path, body)
	if err == nil {
		err = decode(resp, into)
	}
	if err != nil {
		return fmt.Errorf("enforcer %s: %w", e.name, err)
	}
	return nil
}

// deliver is the function send for a path of the enforcer.
func (e enforcer) deliver(ctx context.Context, method, path string, header http.Header, body any) (*http.Response, error) {
	if e.search != "" {
		header.Set(inspect.SearchHeader, e.search)
	}
	if e.route != nil {
		return e.route.send(ctx, e.client, e.team, method, path, header, body)
	}
	return send(ctx, e.client, method, e.url+path, header, body)
}

// askAll calls all enforcers at once. It returns their answers in the same order, with nil for
// each failure. The error joins all failures. If several enforcers reject the call for the same
// reason, it has only the first of them.
func askAll[A any](ctx context.Context, enforcers []enforcer, method, path string, body any) ([]*A, error) {
	answers := make([]*A, len(enforcers))
	errs := make([]error, len(enforcers))
	var calls sync.WaitGroup
	for i, e := range enforcers {
		calls.Go(func() {
			answer := new(A)
			errs[i] = e.call(ctx, method, path, body, answer)
			if errs[i] == nil {
				answers[i] = answer
			}
		})
	}
	calls.Wait()
	seen := map[int]bool{}
	for i, err := range errs {
		if code, ok := rejected(err); ok {
			if seen[code] {
				errs[i] = nil
			}
			seen[code] = true
		}
	}
	return answers, errors.Join(errs...)
}

// rejected reports whether an error means that the call itself is invalid, and returns its
// code. If the API server does not find a pod, the call can succeed at another one.
func rejected(err error) (code int, ok bool) {
	var r *refusal
	if !errors.As(err, &r) || r.apiServer && r.code == http.StatusNotFound {
		return 0, false
	}
	return r.code, r.code/100 == 4
}

// askOne calls one enforcer after the other, and returns the first answer.
func askOne[A any](ctx context.Context, enforcers []enforcer, method, path string, body any) (*A, error) {
	var errs []error
	for _, e := range enforcers {
		answer := new(A)
		err := e.call(ctx, method, path, body, answer)
		if err == nil {
			return answer, nil
		}
		errs = append(errs, err)
		if _, ok := rejected(err); ok {
			break // the others would reject it too
		}
	}
	return nil, errors.Join(errs...)
}
