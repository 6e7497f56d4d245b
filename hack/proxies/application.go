package main

import (
	"bufio"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// application is the server behind the proxies. It answers with a description of the request.
type application struct {
	server  *http.Server
	address string

	mu               sync.Mutex
	exports, highest int // requests for /export in flight, now and at most; guarded by mu

	counted atomic.Int64 // requests below /counted/
}

// count adds to the requests for /export in flight, and returns the highest number so far.
func (a *application) count(by int) (highest int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.exports += by
	a.highest = max(a.highest, a.exports)
	return a.highest
}

// received is the request that reached the application.
type received struct {
	Method, URI, Host string
	Cookie, Body      int // lengths in bytes
	Protocol          string
}

// startApplication starts it on a free port of loopback.
func startApplication() (*application, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	a := &application{address: listener.Addr().String()}
	a.server = &http.Server{Handler: http.HandlerFunc(a.serve)}
	go func() { _ = a.server.Serve(listener) }() // ends with close
	return a, nil
}

func (a *application) close() { _ = a.server.Close() }

const exportTime = time.Second

// serve answers 403 below /forbidden, upgrades to an echo, or describes the request. An export takes
// longer than the proxy needs to send many requests.
func (a *application) serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case strings.HasPrefix(r.URL.Path, "/forbidden"):
		http.Error(w, "the application says no", http.StatusForbidden)
	case r.URL.Path == "/export":
		a.count(1)
		time.Sleep(exportTime)
		a.count(-1)
	case strings.HasPrefix(r.URL.Path, "/counted/"):
		a.counted.Add(1)
	case r.Header.Get("Upgrade") != "":
		echo(w, r.Header.Get("Sec-WebSocket-Key"))
	default:
		body, err := io.Copy(io.Discard, r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(received{ // the client notices a broken connection
			Method: r.Method, URI: r.RequestURI, Host: r.Host, Cookie: len(r.Header.Get("Cookie")), Body: int(body), Protocol: r.Proto,
		})
	}
}

// echo upgrades the connection and returns one line. HAProxy verifies the accepted key (RFC
// 6455, 4.2.2).
func echo(w http.ResponseWriter, key string) {
	accepted := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	conn, buffer, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	defer func() { _ = conn.Close() }() // it has been used
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(accepted[:]))
	line, _ := bufio.NewReader(buffer).ReadString('\n')
	_, _ = io.WriteString(conn, line)
}
