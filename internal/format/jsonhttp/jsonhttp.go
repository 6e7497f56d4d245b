// Package jsonhttp writes the JSON answers of an enforcer's HTTP ports. Errors are problems
// according to RFC 9457.
package jsonhttp

import (
	"encoding/json"
	"errors"
	"iter"
	"net/http"
)

// The media types of answers.
const (
	Type        = "application/json"
	LinesType   = "application/x-ndjson"
	ProblemType = "application/problem+json"
)

// Write writes a body as JSON. It ignores errors, because a client that left needs no answer.
func Write(w http.ResponseWriter, code int, mediaType string, body any) {
	begin(w, code, mediaType)
	_ = json.NewEncoder(w).Encode(body)
}

// WriteText writes a body that is JSON already. Like Write, it adds a newline.
func WriteText(w http.ResponseWriter, code int, mediaType string, body []byte) {
	begin(w, code, mediaType)
	_, _ = w.Write(append(body, '\n'))
}

// WriteLines writes each value as a line of JSON. It stops when the client has left.
func WriteLines[T any](w http.ResponseWriter, lines iter.Seq[T]) {
	begin(w, http.StatusOK, LinesType)
	out := json.NewEncoder(w)
	for line := range lines {
		if out.Encode(line) != nil {
			return
		}
	}
}

func begin(w http.ResponseWriter, code int, mediaType string) {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
}

// Problem writes an error as a problem.
func Problem(w http.ResponseWriter, code int, detail string) {
	WriteText(w, code, ProblemType, ProblemBody(code, detail))
}

// ProblemBody returns the JSON of a problem.
func ProblemBody(code int, detail string) []byte {
	body, _ := json.Marshal(struct { // texts and numbers never fail
		Title  string `json:"title"`
		Status int    `json:"status"`
		Detail string `json:"detail"`
	}{http.StatusText(code), code, detail})
	return body
}

// Refuse writes a problem for a caller without the right to its call. HTTP requires a challenge with 401.
// Browsers do not know this one, so they ask for no password if a proxy passes it on.
func Refuse(w http.ResponseWriter, code int, detail string) {
	switch code {
	case http.StatusUnauthorized:
		w.Header().Set("WWW-Authenticate", "Sluice-Token")
	case http.StatusServiceUnavailable:
		w.Header().Set("Retry-After", "1")
	}
	Problem(w, code, detail)
}

// CodeOf returns the status code for a body that could not be read because of err. It is 413 if the
// body is longer than an http.MaxBytesReader allows, and otherwise 400.
func CodeOf(err error) int {
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return http.StatusRequestEntityTooLarge
	}
	return http.StatusBadRequest
}
