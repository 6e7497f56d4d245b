package membership

import (
	"context"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/process/clock"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// This file carries the messages of a clock.Agreement. They have their own streams, because memberlist would add an enforcer to
// the pool before its clock could be compared. The asker sends the byte timeQuestion, and gets a clock.Reading in one record. It
// may ask again on the same stream.

const (
	// timeQuestion is not among memberlist's types of message, which begin its streams.
	timeQuestion = 'T'

	// maxAnswer bounds the answer, in bytes.
	maxAnswer = 1024

	// With up to maxKeptStreams peers, an enforcer keeps its streams open. A handshake in each second would cost as much CPU as ten
	// calls. Larger: a pool has more idle connections.
	maxKeptStreams = 8

	// maxStreamIdle is how long an enforcer waits for the next question on a stream. A peer asks one member after another.
	maxStreamIdle = time.Duration((maxKeptStreams + 2) * clock.Interval)
)

// timeStreams has the open streams to members, by their address.
type timeStreams map[string]net.Conn

// keepOnly closes the streams to all other addresses. In a large pool it closes all.
func (ts timeStreams) keepOnly(members []string) {
	for address := range ts {
		if len(members) > maxKeptStreams || !slices.Contains(members, address) {
			ts.close(address)
		}
	}
}

func (ts timeStreams) close(address string) {
	_ = ts[address].Close() // no answer is due
	delete(ts, address)
}

// askTime asks one peer on a new stream. The Role of a peer that closes the stream is clock.Unknown.
func (m *Membership) askTime(ctx context.Context, address netip.AddrPort) (clock.Sample, error) {
	streams := timeStreams{}
	defer streams.keepOnly(nil)
	return m.askMember(ctx, streams, address.String())
}

// askMember is askTime on a stream that stays open. If the peer has closed that stream meanwhile, it opens another one.
func (m *Membership) askMember(ctx context.Context, streams timeStreams, address string) (s clock.Sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, streamTimeout)
	defer cancel()
	if conn := streams[address]; conn != nil {
		if s, err = m.askOn(ctx, conn); err == nil {
			return s, nil
		}
		streams.close(address)
	}
	conn, err := m.dial(ctx, address)
	if err != nil {
		return s, err
	}
	streams[address] = conn
	if s, err = m.askOn(ctx, conn); err != nil {
		streams.close(address)
		return s, ctx.Err()
	}
	return s, nil
}

// askOn sends one question. After an error, the stream is of no further use.
func (m *Membership) askOn(ctx context.Context, conn net.Conn) (s clock.Sample, err error) {
	defer context.AfterFunc(ctx, panics.Func(func() { _ = conn.Close() }))()
	answer := make([]byte, maxAnswer)
	s.Asked = m.opts.Clocks.Monotonic()
	_, _ = conn.Write([]byte{timeQuestion}) // after an error, the answer is missing
	n, _ := conn.Read(answer)
	s.Answered = m.opts.Clocks.Monotonic()
	s.Reading, err = clock.Decode(answer[:n])
	return s, err
}

// tellTime answers the question that has begun a stream, and those that follow, until the stream is idle or ctx ends.
func (m *Membership) tellTime(ctx context.Context, conn net.Conn) {
	defer context.AfterFunc(ctx, panics.Func(func() { _ = conn.Close() }))()
	for question := []byte{timeQuestion}; question[0] == timeQuestion; {
		if conn.SetDeadline(time.Now().Add(maxStreamIdle)) != nil {
			return
		}
		_, _ = conn.Write(m.opts.Clocks.Read().Encode()) // after an error, the read fails too
		if _, err := io.ReadFull(conn, question); err != nil {
			return
		}
	}
}
