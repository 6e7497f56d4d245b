package main

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/test/frontends"
)

const (
	tokenIssuer = "https://login.shop.example"
	tokenKey    = "the key of the user's identity provider"

	authorizePrefix = "/authorize"
	blockedHeader   = "x-blocked" // the user's authorization refuses such a request

	callsPrefix = "/shop.Calls/"

	// holdHeader names the event for which a response waits after its first part.
	holdHeader = "x-hold"

	// tickHeader asks for a comment of an event stream ten times a second during that wait.
	tickHeader = "x-tick"

	// Each answer of the model uses promptTokens + completionTokens.
	promptTokens, completionTokens = 25, 15

	lastEvent = "data: [DONE]\n\n"
)

// tokenOf returns the value of Authorization for a user.
func tokenOf(user string) string {
	encode := base64.RawURLEncoding.EncodeToString
	text := encode([]byte(`{"alg":"HS256"}`)) + "." + encode(fmt.Appendf(nil, `{"iss":%q,"sub":%q}`, tokenIssuer, user))
	signature := hmac.New(sha256.New, []byte(tokenKey))
	signature.Write([]byte(text))
	return "Bearer " + text + "." + encode(signature.Sum(nil))
}

// hookApplication is the server behind the hook.
type hookApplication struct {
	table  *frontends.Application
	events sync.Map // channels, by name
}

func newHookApplication() *hookApplication {
	return &hookApplication{table: frontends.NewApplication()}
}

// event returns the channel whose closing ends the responses that wait for a name.
func (a *hookApplication) event(name string) chan struct{} {
	event, _ := a.events.LoadOrStore(name, make(chan struct{}))
	return event.(chan struct{})
}

// hold sends what has been written, and waits for the event of the request, if it names one.
func (a *hookApplication) hold(w http.ResponseWriter, r *http.Request) {
	var ticks <-chan time.Time
	if r.Header.Get(tickHeader) != "" {
		ticks = time.Tick(100 * time.Millisecond)
	}
	for {
		_ = http.NewResponseController(w).Flush() // the client notices a broken connection
		name := r.Header.Get(holdHeader)
		if name == "" {
			return
		}
		select {
		case <-ticks:
			_, _ = io.WriteString(w, ":\n\n")
		case <-a.event(name):
			return
		case <-r.Context().Done():
			return
		}
	}
}

// ServeHTTP implements http.Handler.
func (a *hookApplication) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch path := r.URL.Path; {
	case strings.HasPrefix(path, frontends.PathPrefix):
		a.table.ServeHTTP(w, r)
	case strings.HasPrefix(path, authorizePrefix) && r.Header.Get(blockedHeader) != "":
		w.WriteHeader(http.StatusForbidden)
	case path == "/login/wrong":
		http.Error(w, "wrong password", http.StatusUnauthorized)
	case strings.HasSuffix(path, "/chat/completions"):
		a.chat(w, r)
	case strings.HasPrefix(path, callsPrefix):
		answerGRPC(w, path == callsPrefix+"Succeed")
	default:
		_, _ = io.WriteString(w, "first\n")
		a.hold(w, r)
		_, _ = io.WriteString(w, "last\n")
	}
}

// chat answers like OpenAI: a stream has its usage only if the request asks for it.
func (a *hookApplication) chat(w http.ResponseWriter, r *http.Request) {
	var asked struct {
		Options struct {
			Usage bool `json:"include_usage"`
		} `json:"stream_options"`
	}
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil || r.Header.Get("Accept-Encoding") != "identity" {
		http.Error(w, fmt.Sprintf("the body is no JSON (%v), or the request accepts compression", err), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = io.WriteString(w, `data: {"choices":[{"delta":{"content":"Hello"}}]}`+"\n\n")
	a.hold(w, r)
	if asked.Options.Usage {
		fmt.Fprintf(w, `data: {"choices":[],"usage":{"prompt_tokens":%d,"completion_tokens":%d}}`+"\n\n", promptTokens, completionTokens)
	}
	_, _ = io.WriteString(w, lastEvent)
}

// answerGRPC sends an empty message and the status OK, or the status INVALID_ARGUMENT in headers alone.
func answerGRPC(w http.ResponseWriter, ok bool) {
	w.Header().Set("Content-Type", "application/grpc")
	if !ok {
		w.Header().Set("Grpc-Status", "3")
		return
	}
	w.Header().Set("Trailer", "Grpc-Status")
	_, _ = w.Write(make([]byte, 5))
	w.Header().Set("Grpc-Status", "0")
}
