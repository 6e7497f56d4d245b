// Command loginserver is the Go application of the tests. It appends a line to a file for each request, with every
// field that one of Go's usual ways of reading a request finds.
//
//	loginserver ADDRESS FILE
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"log"
	"maps"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
)

func main() {
	ledger, err := os.OpenFile(os.Args[2], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	login := func(_ http.ResponseWriter, r *http.Request) {
		line := map[string]any{"path": r.URL.Path, "client": r.Header.Get("Authorization"), "fields": fieldsIn(r)}
		if err := json.NewEncoder(ledger).Encode(line); err != nil {
			log.Fatal(err)
		}
	}
	server := &http.Server{Addr: os.Args[1], Handler: http.HandlerFunc(login), ReadHeaderTimeout: time.Minute}
	log.Fatal(server.ListenAndServe())
}

// fieldsIn ignores errors, as careless applications do. For a flood it saves time, and returns one field if the body has ended.
func fieldsIn(r *http.Request) url.Values {
	if strings.HasSuffix(r.URL.Path, "/flood") {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return url.Values{}
		}
		return url.Values{"body": {"whole"}}
	}
	var read bytes.Buffer
	var document struct{ Username string }
	_ = json.NewDecoder(io.TeeReader(r.Body, &read)).Decode(&document)
	r.Body = io.NopCloser(io.MultiReader(&read, r.Body))
	_ = r.FormValue("username") // fills r.Form
	r.Form.Add("username", document.Username)
	maps.DeleteFunc(r.Form, func(name string, _ []string) bool { return strings.HasPrefix(name, "pad") })
	return r.Form
}
