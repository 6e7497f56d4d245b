package seal

import (
	"io"
	"net"
)

// MaxSessions is maxSessions.
const MaxSessions = maxSessions

// NewSealerWithSalts returns a Sealer with predictable salts. The first salt repeats the byte
// first, the next one the following byte.
func NewSealerWithSalts(ring *Ring, first byte) *Sealer {
	s := NewSealer(ring)
	s.random = func(salt []byte) {
		for i := range salt {
			salt[i] = first
		}
		first++
	}
	return s
}

// Exhaust lets the session of s seal n more datagrams.
func (s *Sealer) Exhaust(n uint64) { s.current.Load().count.Store(maxCount - n) }

// Sessions returns the number of sessions of o.
func (o *Opener) Sessions() int { return len(o.sessions) }

// Window gives access to window.
type Window struct{ w window }

const WindowSize = windowSize

func (w *Window) Fresh(n uint64) bool { return w.w.isNew(n) }
func (w *Window) Mark(n uint64)       { w.w.mark(n) }

// Pair returns both ends of a stream after the given greetings.
func Pair(client, server net.Conn, ring *Ring, clientGreeting, serverGreeting []byte) (c, s *Conn) {
	c = &Conn{Conn: client, ring: ring}
	s = &Conn{Conn: server, ring: ring}
	salt := append(append([]byte(nil), clientGreeting...), serverGreeting...)
	c.derive(ring.load(), salt, purposeClient, purposeServer)
	s.derive(ring.load(), salt, purposeServer, purposeClient)
	return c, s
}

// ReadRecords reads records until an error.
func ReadRecords(from io.Reader, ring *Ring) error {
	c := &Conn{ring: ring}
	c.derive(ring.load(), make([]byte, 2*greetingSize), purposeServer, purposeClient)
	for {
		if _, err := c.in.next(from); err != nil {
			return err
		}
	}
}
