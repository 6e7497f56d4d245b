package overload

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"golang.org/x/net/nettest"
)

func TestAConnectionBehavesAsThoseOfPackageNet(t *testing.T) {
	nettest.TestConn(t, func() (c1, c2 net.Conn, stop func(), err error) {
		client, server := connect(t, New())
		return server, client, func() { _, _ = client.Close(), server.Close() }, nil
	})
}

// net/http closes a connection silently only if the error is that of a read.
func TestAResetIsAnErrorOfARead(t *testing.T) {
	client, server := connect(t, New())
	if err := errors.Join(client.(*net.TCPConn).SetLinger(0), client.Close()); err != nil {
		t.Fatal(err)
	}
	_, err := server.Read(make([]byte, 1))
	if failed, ok := errors.AsType[*net.OpError](err); !ok || failed.Op != "read" || !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("error %v, want a reset in a read", err)
	}
}
