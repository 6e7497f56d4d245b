package transport

import (
	"errors"
	"net/netip"
	"os"
	"testing"
	"time"
)

func openSocket(t *testing.T, listen, host string) (*socket, netip.AddrPort) {
	t.Helper()
	conn, listener, err := bind(listen)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = conn.Close(), listener.Close() })
	s, err := newSocket(conn)
	if err != nil {
		t.Fatal(err)
	}
	return s, netip.AddrPortFrom(netip.MustParseAddr(host), netip.MustParseAddrPort(conn.LocalAddr().String()).Port())
}

func TestDatagramsTravelWithEachFamilyOfAddresses(t *testing.T) {
	for _, c := range []struct{ listen, host string }{{"127.0.0.1:0", "127.0.0.1"}, {"[::1]:0", "::1"}, {":0", "127.0.0.1"}, {":0", "::1"}} {
		sender, senderAddress := openSocket(t, c.listen, c.host)
		receiver, address := openSocket(t, c.listen, c.host)
		if err := sender.writeTo([]byte("frame"), address); err != nil {
			t.Fatalf("%v: %v", c, err)
		}
		b := make([]byte, 4)
		if n, from, _, err := receiver.read(b); err != nil || string(b[:n]) != "fram" || from != senderAddress {
			t.Errorf("%v: read %q from %v, want its beginning from %v; %v", c, b[:n], from, senderAddress, err)
		}
	}
}

func TestTheErrorsOfASocket(t *testing.T) {
	s, address := openSocket(t, "127.0.0.1:0", "127.0.0.1")
	if s.writeTo(nil, netip.MustParseAddrPort("[::1]:7")) == nil || s.writeTo(make([]byte, 1<<17), address) == nil {
		t.Error("an address of the other family, or a datagram that is too long, is no error")
	}
	if err := s.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, _, _, err := s.read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("after the deadline, the error is %v", err)
	}
	if err := s.Close(); err != nil || !isClosed(s.writeTo(nil, address)) {
		t.Errorf("a write to a closed socket does not report net.ErrClosed; Close: %v", err)
	}
}
