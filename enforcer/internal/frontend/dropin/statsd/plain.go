package statsd

import (
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"strings"
	"time"
)

const (
	// maxDatagram and maxSegment are the bytes of one write by UDP and by TCP. A datagram fits an MTU of 1500.
	maxDatagram = 1432
	maxSegment  = 64 << 10

	// networkTimeout bounds each dial and each write.
	networkTimeout = time.Second
)

// plain is the Sink for a StatsD server.
type plain struct {
	network, address string
	suffix           string
	maxWrite         int
	outage

	conn  net.Conn // nil until the first write, and after an error
	lines []byte
}

// NewPlain returns a Sink for the StatsD server at tcp://HOST:PORT or udp://HOST:PORT.
func NewPlain(url string, tags Tags, log *slog.Logger) (Sink, error) {
	network, address, _ := strings.Cut(url, "://")
	p := &plain{network: network, address: address, suffix: tags.suffix(), outage: outage{log: log}}
	switch network {
	case "tcp", "tcp4", "tcp6":
		p.maxWrite = maxSegment
	case "udp", "udp4", "udp6":
		p.maxWrite = maxDatagram
	}
	if _, _, err := net.SplitHostPort(address); err != nil || p.maxWrite == 0 {
		return nil, fmt.Errorf("%q is no address of a StatsD server: write tcp://HOST:PORT or udp://HOST:PORT", url)
	}
	return p, nil
}

func (p *plain) Count(name string, n uint64) {
	if n > 0 {
		p.add(name, strconv.FormatUint(n, 10), "c")
	}
}

func (p *plain) Time(name string, milliseconds float64) {
	p.add(name, strconv.FormatFloat(milliseconds, 'f', 3, 64), "ms")
}

func (p *plain) add(name, value, kind string) {
	if len(p.lines)+len(name)+len(p.suffix)+len(value)+len(kind)+len(":|\n") > p.maxWrite {
		p.Flush()
	}
	for _, part := range [...]string{name, p.suffix, ":", value, "|", kind, "\n"} {
		p.lines = append(p.lines, part...)
	}
}

func (p *plain) Flush() {
	if len(p.lines) > 0 && p.mayRetry() {
		p.report(p.write())
	}
	p.lines = p.lines[:0]
}

func (p *plain) write() (err error) {
	if p.conn == nil {
		if p.conn, err = (&net.Dialer{Timeout: networkTimeout}).Dial(p.network, p.address); err != nil {
			return err
		}
	}
	if err = p.conn.SetWriteDeadline(time.Now().Add(networkTimeout)); err == nil {
		_, err = p.conn.Write(p.lines)
	}
	if err != nil {
		p.Close()
	}
	return err
}

func (p *plain) Close() {
	if p.conn != nil {
		_ = p.conn.Close()
		p.conn = nil
	}
}
