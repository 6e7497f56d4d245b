package admin

import (
	"errors"
	"fmt"
	"maps"
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/requestjson"
)

// maxBody is the highest size of a question, in bytes.
const maxBody = 64 << 10

// Inspector answers questions about the policies and counters in force. Its errors mean that the
// question is invalid: an inspect.NotFound, or an error that says what to ask instead. The exception is
// inspect.Unavailable.
type Inspector interface {
	// Explain returns which limits apply to a request, and why.
	Explain(*inspect.Request) (*inspect.Explanation, error)

	// Try returns the answer that a request would get. It charges nothing.
	Try(*inspect.Request) (*inspect.Answer, error)

	// Look reads the counter of a client.
	Look(*inspect.Client) (*inspect.Counter, error)

	// Reset resets a client's quota, and reports that to the pool.
	Reset(*inspect.Client) (*inspect.Counter, error)
}

// handle adds the paths of an Inspector. Questions use POST with a JSON body, because URLs
// appear in logs and the questions identify clients.
//
// Resets use PUT. It can be repeated safely, and crawlers and scrapers don't send it. The API
// server's proxy requires another permission for PUT than for POST.
func handle(mux *http.ServeMux, o *Options, log *audit) {
	reset := func(r *http.Request, c *inspect.Client) (*inspect.Counter, error) {
		counter, err := o.viewOf(r).reset(c)
		if took(err) { // without the client, because keys are often credentials
			log.write(r, "an operator reset a client's counter", "limit", c.Name)
		}
		return counter, err
	}
	for path, methods := range map[string]map[string]http.HandlerFunc{
		"/v1/explain": {http.MethodPost: askView(o, view.explain)},
		"/v1/try":     {http.MethodPost: askView(o, view.try)},
		"/v1/keys":    {http.MethodPost: askView(o, view.look), http.MethodPut: ask(maxBody, o.Ready, reset)},
	} {
		allowed := slices.Sorted(maps.Keys(methods))
		for method, question := range methods {
			mux.HandleFunc(method+" "+path, question)
		}
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Allow", strings.Join(allowed, ", "))
			jsonhttp.Problem(w, http.StatusMethodNotAllowed, "send "+strings.Join(allowed, " or ")+" with a JSON body")
		})
	}
}

// askView is ask for a question whose answer depends on what the caller may see.
func askView[Q, A any](o *Options, answer func(view, *Q) (*A, error)) http.HandlerFunc {
	return ask(maxBody, o.Ready, func(r *http.Request, q *Q) (*A, error) { return answer(o.viewOf(r), q) })
}

// ask returns a handler that decodes a question of up to size bytes, and writes the answer.
func ask[Q, A any](size int64, ready func() error, answer func(*http.Request, *Q) (*A, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if kind, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); kind != jsonhttp.Type {
			jsonhttp.Problem(w, http.StatusUnsupportedMediaType, "send JSON, with Content-Type: "+jsonhttp.Type)
			return
		}
		question := new(Q)
		if err := requestjson.Decode(http.MaxBytesReader(w, r.Body, size), question); err != nil {
			jsonhttp.Problem(w, jsonhttp.CodeOf(err), fmt.Sprintf("%s cannot read the body: %v", r.URL.Path, err))
			return
		}
		if err := ready(); err != nil { // without policies or the pool's counts, the answer would be wrong
			jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		out, err := answer(r, question)
		writeAnswer(w, out, err)
	}
}

// writeAnswer writes an answer, or an error with its status.
func writeAnswer(w http.ResponseWriter, answer any, err error) {
	switch {
	case errors.As(err, new(inspect.NotFound)):
		jsonhttp.Problem(w, http.StatusNotFound, err.Error())
	case errors.As(err, new(forbidden)):
		jsonhttp.Problem(w, http.StatusForbidden, err.Error())
	case errors.As(err, new(backup.Conflict)):
		jsonhttp.Problem(w, http.StatusConflict, err.Error())
	case errors.As(err, new(inspect.Unavailable)):
		w.Header().Set("Retry-After", "1")
		jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
	case err != nil:
		jsonhttp.Problem(w, http.StatusBadRequest, err.Error())
	default:
		jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, answer)
	}
}
