package network

import (
	"errors"
	"net"
	"testing"
)

var errReplaced = errors.New("the replacement was called")

type stub struct{ Network }

func (stub) Listen(string) (net.Listener, error) { return nil, errReplaced }
func (stub) Dial(_, _ string) (net.Conn, error)  { return nil, errReplaced }

func TestNewSocketsUseTheReplacementUntilItIsRemoved(t *testing.T) {
	listener, err := Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	address := listener.Addr().String()

	Replace(stub{})
	if _, err := Listen(t.Context(), address); !errors.Is(err, errReplaced) {
		t.Errorf("Listen returns %v, want %q", err, errReplaced)
	}
	if _, err := Dial(t.Context(), address); !errors.Is(err, errReplaced) {
		t.Errorf("Dial returns %v, want %q", err, errReplaced)
	}

	Replace(nil)
	conn, err := Dial(t.Context(), address)
	if err != nil {
		t.Fatalf("without the replacement: %v", err)
	}
	_ = conn.Close()
}
