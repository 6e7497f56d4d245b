package client_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/sluice-dev/sluice/client"
	"github.com/sluice-dev/sluice/enforcer"
	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/process/network"
)

// busyServer is a server behind Handler, whose only slot is in use.
type busyServer struct {
	t        *testing.T
	enforcer *enforcertest.Enforcer
	client   *client.Client
	address  string
	slot     *client.Hold
}

// withBusyServer runs a test in virtual time.
func withBusyServer(t *testing.T, next http.HandlerFunc, test func(*testing.T, busyServer)) {
	enforcertest.InMemory(t, func(t *testing.T) {
		e := startWith(t, enforcer.Options{}, queuePolicy)
		c := connect(t, client.Options{Target: e.Addresses().RLS, MaxWait: time.Minute})
		slot, err := c.Reserve(t.Context(), client.Request{Domain: "queue"}, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer slot.Release()
		server := &http.Server{Handler: c.Handler("queue", next), HTTP2: client.HTTP2Config(), Protocols: new(http.Protocols)}
		server.Protocols.SetHTTP1(true)
		server.Protocols.SetUnencryptedHTTP2(true)
		listener := enforcertest.Listen(t)
		go func() { _ = server.Serve(listener) }() // ends with Close
		defer func() { _ = server.Close() }()
		test(t, busyServer{t, e, c, listener.Addr().String(), slot})
	})
}

// post begins a request of HTTP/1.1, and returns when it waits. Rest is what follows the header Host.
func (s busyServer) post(rest string) net.Conn {
	s.t.Helper()
	conn, err := network.Dial(s.t.Context(), s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = conn.Close() })
	s.send(conn, "POST / HTTP/1.1\r\nHost: shop\r\n"+rest)
	awaitWaiting(s.t, s.enforcer, 1)
	return conn
}

func (s busyServer) send(conn net.Conn, text string) {
	s.t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		s.t.Fatal(err)
	}
}

// releaseAfter frees the slot when a request has waited for some virtual time.
func (s busyServer) releaseAfter(d time.Duration) { time.AfterFunc(d, s.slot.Release) }

func TestAPostWhoseClientHasLeftDoesNotRun(t *testing.T) {
	next := func(http.ResponseWriter, *http.Request) { t.Error("the handler runs") }
	withBusyServer(t, next, func(t *testing.T, s busyServer) {
		for _, sent := range []string{"whole", "part"} {
			conn := s.post("Content-Length: 5\r\n\r\n" + sent)
			if err := conn.Close(); err != nil {
				t.Fatal(err)
			}
			awaitWaiting(t, s.enforcer, 0)
		}
	})
}

// echoAtOnce returns each part of a body as soon as it arrives.
func echoAtOnce(w http.ResponseWriter, r *http.Request) {
	controller := http.NewResponseController(w)
	err := controller.EnableFullDuplex()
	for part := make([]byte, 3); err == nil; {
		var n int
		n, err = r.Body.Read(part)
		_, _ = w.Write(part[:n])
		_ = controller.Flush()
	}
	if !errors.Is(err, io.EOF) {
		fmt.Fprint(w, err)
	}
}

func TestABodyThatHasWaitedStillStreams(t *testing.T) {
	for name, c := range map[string]struct{ first, second string }{
		"with a length": {"Content-Length: 11\r\n\r\nfirst", "second"},
		"chunked":       {"Transfer-Encoding: chunked\r\n\r\n5\r\nfirst\r\n", "6\r\nsecond\r\n0\r\n\r\n"},
	} {
		t.Run(name, func(t *testing.T) {
			withBusyServer(t, echoAtOnce, func(t *testing.T, s busyServer) {
				conn := s.post(c.first)
				s.releaseAfter(time.Second)
				resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
				if err != nil {
					t.Fatal(err)
				}
				defer resp.Body.Close()
				first := make([]byte, len("first"))
				if _, err := io.ReadFull(resp.Body, first); err != nil {
					t.Fatal(err)
				}
				s.send(conn, c.second)
				second, err := io.ReadAll(resp.Body)
				if got := string(first) + " " + string(second); err != nil || got != "first second" {
					t.Errorf("the handler has read %q (error %v)", got, err)
				}
			})
		})
	}
}

// countingReader counts the bytes that any goroutine has read.
type countingReader struct {
	source io.Reader
	count  atomic.Int64
}

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.source.Read(p)
	r.count.Add(int64(n))
	return n, err
}

// Another middleware can replace a body, for example to decompress it, and leave its length as it was.
func TestABodyBeyondItsLengthIsNotReadAhead(t *testing.T) {
	const size = 1 << 20
	withBusyServer(t, nil, func(t *testing.T, s busyServer) {
		body := &countingReader{source: bytes.NewReader(make([]byte, size))}
		r := httptest.NewRequest(http.MethodPost, "/", body)
		r.ContentLength = 100
		s.releaseAfter(time.Second)
		w := httptest.NewRecorder()
		s.client.Handler("queue", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if early := body.count.Load(); early > size/10 {
				t.Errorf("%d bytes were read ahead", early)
			}
			_, _ = io.Copy(w, r.Body)
		})).ServeHTTP(w, r)
		if w.Body.Len() != size {
			t.Errorf("the handler has read %d of %d bytes", w.Body.Len(), size)
		}
	})
}

func TestAWaitingRequestIsNotAskedForItsBody(t *testing.T) {
	withBusyServer(t, echoAtOnce, func(t *testing.T, s busyServer) {
		conn := s.post("Content-Length: 5\r\nExpect: 100-continue\r\n\r\n")
		status, err := bufio.NewReader(conn).ReadString('\n') // when the wait has ended
		if err != nil || !strings.Contains(status, " 429 ") {
			t.Errorf("the first answer is %q (error %v)", status, err)
		}
	})
}

func TestWaitingUploadsDoNotBlockTheirConnection(t *testing.T) {
	const uploads, size = 5, 2 << 20
	read := func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }
	withBusyServer(t, read, func(t *testing.T, s busyServer) {
		transport := enforcertest.Transport(nil)
		transport.MaxConnsPerHost = 1
		transport.Protocols = new(http.Protocols)
		transport.Protocols.SetUnencryptedHTTP2(true)
		defer transport.CloseIdleConnections()
		body := make([]byte, size)
		var sending sync.WaitGroup
		for i := range uploads {
			sending.Go(func() {
				resp, err := (&http.Client{Transport: transport}).Post("http://"+s.address, "", bytes.NewReader(body))
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				if resp.StatusCode != http.StatusOK {
					t.Errorf("upload %d gets %s", i, resp.Status)
				}
			})
			awaitWaiting(t, s.enforcer, i+1)
		}
		s.slot.Release()
		sending.Wait()
	})
}

// gRPC returns the window of a connection when data arrives, not when a handler reads it.
func TestWaitingStreamsOfGRPCNeedNoSetting(t *testing.T) {
	const uploads, size = 5, 2 << 20
	withBusyServer(t, nil, func(t *testing.T, s busyServer) {
		server := grpc.NewServer(
			grpc.StreamInterceptor(s.client.StreamServerInterceptor("queue")),
			grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
				return errors.Join(stream.RecvMsg(new(wrapperspb.BytesValue)), stream.SendMsg(new(wrapperspb.BytesValue)))
			}))
		listener := enforcertest.Listen(t)
		go func() { _ = server.Serve(listener) }() // ends with Stop
		defer server.Stop()
		conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithContextDialer(network.Dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		body := wrapperspb.Bytes(make([]byte, size))
		var sending sync.WaitGroup
		for i := range uploads {
			sending.Go(func() {
				if err := conn.Invoke(t.Context(), "/shop.v1.Files/Put", body, new(wrapperspb.BytesValue)); err != nil {
					t.Errorf("upload %d: %v", i, err)
				}
			})
			awaitWaiting(t, s.enforcer, i+1)
		}
		s.slot.Release()
		sending.Wait()
	})
}
