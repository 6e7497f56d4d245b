package httpcheck_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/httpcheck"
)

// connect opens a connection to a server with a handler. A read fails after a minute: none of
// these tests comes close to that.
func connect(t *testing.T) (net.Conn, *bufio.Reader) {
	t.Helper()
	server := httptest.NewServer(httpcheck.New(httpcheck.Options{Decider: &decider{}}))
	t.Cleanup(server.Close)
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", server.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // before the server's Close, which waits for it
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	return conn, bufio.NewReader(conn)
}

// The server would wait for ever for these bodies, so an answer means that it does not.
func TestAnAnnouncedBodyIsNotAwaited(t *testing.T) {
	for _, call := range []string{
		"GET /v1/auth/shop HTTP/1.1\r\nContent-Length: 77",
		"GET /v1/auth/shop HTTP/1.0\r\nConnection: keep-alive\r\nContent-Length: 77",
		"POST /v1/auth/shop HTTP/1.1\r\nTransfer-Encoding: chunked",
		"POST /v1/auth/shop/login HTTP/1.1\r\nContent-Length: 10000000",
		"POST /v1/auth/shop HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 5",
		"GET /v1/auth/shop?hops=one HTTP/1.1\r\nContent-Length: 77",
		"GET /v1/check/shop HTTP/1.1\r\nContent-Length: 77",
		"POST /elsewhere HTTP/1.1\r\nContent-Length: 77",
	} {
		conn, in := connect(t)
		if _, err := io.WriteString(conn, call+"\r\nHost: h\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Errorf("%q: %v", call, err)
			continue
		}
		_ = answer.Body.Close()
		if !answer.Close { // the next call would be taken for the body
			t.Errorf("%q: the connection stays open", call)
		}
	}
}

func TestAConnectionWithoutBodiesStaysOpen(t *testing.T) {
	conn, in := connect(t)
	for _, call := range []string{"GET /v1/auth/shop", "GET /v1/auth/shop/login", "POST /v1/auth/shop", "GET /v1/auth/shop?hops=one"} {
		if _, err := io.WriteString(conn, call+" HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatalf("%s: %v", call, err)
		}
		body, err := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		if err != nil || answer.Close || answer.StatusCode != http.StatusOK && !strings.Contains(string(body), "hops=one") {
			t.Errorf("%s: %v, close %t, %s %s", call, err, answer.Close, answer.Status, body)
		}
	}
}
