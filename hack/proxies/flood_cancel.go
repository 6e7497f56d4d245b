package main

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net"
	"os/exec"
	"time"

	h2 "golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// This file has a client that leaves thousands of requests at once. Envoy then resets as many calls. By default, it closes a
// connection to an enforcer on which over 1,000 such frames are unsent, and the other calls on that connection fail.

const (
	streamsPerWave     = 1000 // on each connection; Envoy's default allows 1,024
	leavingConnections = 8
	stayingConnections = 2
	leaveAfter         = 30 * time.Millisecond
)

// sendWaves sends waves of requests until ctx ends, and returns the number of requests.
func (r *row) sendWaves(ctx context.Context) (sent int64) {
	wave := encodeWave(r.pathOf(spentClient))
	for ctx.Err() == nil {
		var conns []net.Conn
		for range leavingConnections + stayingConnections {
			if conn, err := net.DialTimeout("tcp", r.h2Address(), floodPatience); err == nil {
				conns = append(conns, conn)
			}
		}
		for _, conn := range conns {
			_ = conn.SetDeadline(time.Now().Add(floodPatience))
			if _, err := conn.Write(wave); err == nil {
				sent += streamsPerWave
			}
		}
		<-time.After(leaveAfter)
		for i, conn := range conns {
			if i >= leavingConnections {
				awaitWave(conn)
			}
			_ = conn.Close()
		}
	}
	return sent
}

// encodeWave returns all that the client sends on one connection. Writing to a buffer cannot fail.
func encodeWave(path string) []byte {
	wave := bytes.NewBufferString(h2.ClientPreface)
	frames := h2.NewFramer(wave, nil)
	_ = frames.WriteSettings()
	_ = frames.WriteWindowUpdate(0, math.MaxInt32/2)
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for n := range uint32(streamsPerWave) {
		block.Reset()
		for _, field := range [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "shop.example"}, {":path", path}, {"x-api-key", spentClient}} {
			_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		_ = frames.WriteHeaders(h2.HeadersFrameParam{StreamID: 2*n + 1, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	}
	return wave.Bytes()
}

// awaitWave reads until each request has an answer, or the connection ends.
func awaitWave(conn net.Conn) {
	frames := h2.NewFramer(nil, conn)
	for answered := map[uint32]bool{}; len(answered) < streamsPerWave; {
		frame, err := frames.ReadFrame()
		if err != nil {
			return
		}
		if header := frame.Header(); header.StreamID != 0 {
			answered[header.StreamID] = true
		}
	}
}

// closesForResets reports whether Contour's Envoy has closed such a connection while clients hung up relentlessly. Contour cannot
// raise the bound, so docs/proxies/contour.md says that other clients then get 500.
func (r *row) closesForResets() (bool, error) {
	if r.caller.name != "Contour" || !r.relentless {
		return false, nil
	}
	const counter = "cluster." + translatedCluster + ".http2.outbound_control_flood: "
	words := append(r.pod.Command("curl"), "--silent", "--fail", "--noproxy", "*", "http://127.0.0.1:9901/stats")
	stats, err := exec.CommandContext(r.Context, words[0], words[1:]...).Output()
	if err != nil {
		return false, fmt.Errorf("reading Envoy's statistics: %w", err)
	}
	return bytes.Contains(stats, []byte(counter)) && !bytes.Contains(stats, []byte(counter+"0\n")), nil
}
