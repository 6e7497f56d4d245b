package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	backendPort = "24100" // as in platform.yaml

	// respondHeader has NAME=VALUE of a header that the backend puts into its response.
	respondHeader = "x-respond"

	// noAnswer is the status of a request whose connection fails.
	noAnswer = 0
)

func startBackend(address string) error {
	l, err := net.Listen("tcp", net.JoinHostPort(address, backendPort))
	if err != nil {
		return err
	}
	go func() {
		_ = http.Serve(l, http.HandlerFunc(respond)) // ends with the program
	}()
	return nil
}

func respond(w http.ResponseWriter, r *http.Request) {
	if name, value, found := strings.Cut(r.Header.Get(respondHeader), "="); found {
		w.Header().Set(name, value)
	}
	fmt.Fprint(w, r.Header.Get(earlyMark))
}

// endpoint is a listener at one of the Envoys.
type endpoint struct {
	envoy    string
	listener listener
}

func (e endpoint) String() string { return fmt.Sprintf("%s:%d", e.listener.hostname, e.listener.port) }

// send returns the status and the body of an answer. Each request has its own connection, because an old
// connection would stay with a listener that Envoy has replaced.
func (e endpoint) send(path string, header http.Header) (int, string) {
	scheme := "http"
	if e.listener.secret != "" {
		scheme = "https"
	}
	address := net.JoinHostPort(e.envoy, strconv.Itoa(e.listener.port))
	request, err := http.NewRequest(http.MethodGet, scheme+"://"+address+path, nil)
	if err != nil {
		return noAnswer, err.Error()
	}
	request.Host = e.listener.hostname
	request.Header = header
	client := http.Client{
		Timeout: 15 * time.Second,
		Transport: &http.Transport{
			DisableKeepAlives: true,
			TLSClientConfig:   &tls.Config{ServerName: e.listener.hostname, InsecureSkipVerify: true},
		},
	}
	response, err := client.Do(request)
	if err != nil {
		return noAnswer, err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return noAnswer, err.Error()
	}
	return response.StatusCode, string(body)
}

// answers returns an error unless a request gets this status.
func (e endpoint) answers(want int, path string, header http.Header) error {
	got, body := e.send(path, header)
	if got != want {
		return fmt.Errorf("%s%s answers %d instead of %d: %q", e, path, got, want, body)
	}
	return nil
}

// compare returns an error unless exactly the first requests were admitted, and the others denied.
func compare(got []int, admitted int) error {
	want := slices.Repeat([]int{http.StatusTooManyRequests}, len(got))
	for i := range admitted {
		want[i] = http.StatusOK
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}
