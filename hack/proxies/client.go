package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// clientTimeout is how long a client waits for an answer. By default, proxies wait at least 30
// s for a hanging enforcer. The files in config/proxies set timeouts of at most 20 s.
const clientTimeout = 25 * time.Second

// ask is a request of a client.
type ask struct {
	method, target string            // target is sent as it is
	header         map[string]string // Host too
	repeated       http.Header       // further fields, which may have several values
	body           string
	chunked        bool   // the body's length is not sent
	from           string // address of the client, 127.0.0.1 if empty
	v6, h2         bool
}

// answer is what a client receives.
type answer struct {
	*http.Response
	text string // the body
}

// errUnanswered is a request that no enforcer decided, in a proxy that fails closed.
var errUnanswered = errors.New("the enforcers did not answer in time")

// send sends a request to a proxy.
func (i instance) send(ctx context.Context, a ask) (*answer, error) {
	target, err := url.ParseRequestURI(a.target)
	if err != nil {
		return nil, err
	}
	target.Scheme = "http"
	target.Host = i.V4
	if a.v6 {
		target.Host = i.V6
	}
	transport := &http.Transport{DisableKeepAlives: true, DialContext: (&net.Dialer{LocalAddr: localAddress(a.from)}).DialContext}
	if a.h2 {
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		target.Host = i.H2
	}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, orGet(a.method), "http://"+target.Host, strings.NewReader(a.body))
	if err != nil {
		return nil, err
	}
	if a.chunked {
		req.ContentLength = -1
	}
	req.URL = target
	for name, value := range a.header {
		req.Header.Set(name, value)
	}
	maps.Copy(req.Header, a.repeated)
	req.Host = a.header["Host"]
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return &answer{resp, string(text)}, err
}

func orGet(method string) string {
	if method == "" {
		return http.MethodGet
	}
	return method
}

func localAddress(from string) net.Addr {
	if from == "" {
		return nil
	}
	return &net.TCPAddr{IP: net.ParseIP(from)}
}

// expect sends a request and returns an error if the status differs.
func (i instance) expect(ctx context.Context, status int, a ask) (*answer, error) {
	got, err := i.send(ctx, a)
	switch {
	case err != nil:
		return nil, err
	case got.StatusCode == status:
		return got, nil
	case got.StatusCode >= http.StatusInternalServerError:
		return got, fmt.Errorf("%w: %s for %s", errUnanswered, got.Status, a.target)
	}
	return got, fmt.Errorf("%s %s%s gets %s, not %d", orGet(a.method), a.target, describe(a.header), got.Status, status)
}

func describe(header map[string]string) string {
	var all []string
	for name, value := range header {
		all = append(all, name+": "+value)
	}
	if len(all) == 0 {
		return ""
	}
	return " with " + strings.Join(all, ", ")
}

// arrives sends a request that must reach the application, and returns the request that
// arrived.
func (i instance) arrives(ctx context.Context, a ask) (received, error) {
	var at received
	got, err := i.expect(ctx, http.StatusOK, a)
	if err != nil {
		return at, err
	}
	if err := json.Unmarshal([]byte(got.text), &at); err != nil {
		return at, fmt.Errorf("%s was not answered by the application: %q", a.target, got.text)
	}
	return at, nil
}

// answers returns nil if the proxy answers at all.
func (i instance) answers() error {
	if err := i.Failed(); err != nil {
		return err
	}
	_, err := i.expect(context.Background(), http.StatusOK, ask{target: "/"})
	return err
}

// webSocket upgrades a connection through the proxy and exchanges a line.
func webSocket(ctx context.Context, i instance) error {
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", i.V4)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // it has been used
	if err := conn.SetDeadline(time.Now().Add(clientTimeout)); err != nil {
		return err
	}
	_, err = fmt.Fprintf(conn, "GET /chat HTTP/1.1\r\nHost: app\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"+
		"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
	if err != nil {
		return err
	}
	reader := bufio.NewReader(conn)
	resp, err := http.ReadResponse(reader, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("the upgrade gets %s", resp.Status)
	}
	if _, err := io.WriteString(conn, "hello\n"); err != nil {
		return err
	}
	if line, err := reader.ReadString('\n'); err != nil || line != "hello\n" {
		return fmt.Errorf("the application answers %q: %w", line, err)
	}
	return nil
}
