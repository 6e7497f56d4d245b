package statsd_test

import (
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/dropin/statsd"
)

var (
	quiet = slog.New(slog.DiscardHandler)
	tags  = statsd.Tags{"zone": "eu.1", "env": "prod", "empty": ""}
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// send gives a sink a counter, an unused counter and a timer, and closes it.
func send(s statsd.Sink) {
	s.Count("rule.web.user.hits", 3)
	s.Count("rule.web.idle.hits", 0)
	s.Time("server.time", 1.5)
	s.Flush()
	s.Close()
}

const plainLines = "rule.web.user.hits.__env=prod.__zone=eu_1:3|c\nserver.time.__env=prod.__zone=eu_1:1.500|ms\n"

func readAll(l net.Listener) string {
	conn := must(l.Accept())
	defer conn.Close()
	return string(must(io.ReadAll(conn)))
}

func TestPlainByTCP(t *testing.T) {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	send(must(statsd.NewPlain("tcp://"+l.Addr().String(), tags, quiet)))
	if got := readAll(l); got != plainLines {
		t.Errorf("the server got %q", got)
	}
}

// receive returns datagrams until they have a number of lines.
func receive(t *testing.T, conn net.PacketConn, lines int) (all []string) {
	t.Helper()
	conn.SetReadDeadline(time.Now().Add(time.Minute))
	for buffer := make([]byte, 1<<16); strings.Count(strings.Join(all, ""), "\n") < lines; {
		n, _, err := conn.ReadFrom(buffer)
		if err != nil {
			t.Fatalf("%v after %q", err, all)
		}
		all = append(all, string(buffer[:n]))
	}
	return all
}

func TestDatagramsHaveWholeLines(t *testing.T) {
	conn := must(net.ListenPacket("udp", "127.0.0.1:0"))
	defer conn.Close()
	s := must(statsd.NewPlain("udp://"+conn.LocalAddr().String(), nil, quiet))
	defer s.Close()
	for range 200 {
		s.Count("rule.web.user.hits", 3)
	}
	s.Flush()
	for _, datagram := range receive(t, conn, 200) {
		if len(datagram) > 1432 || strings.ReplaceAll(datagram, "rule.web.user.hits:3|c\n", "") != "" {
			t.Errorf("a datagram is %q", datagram)
		}
	}
}

func TestAServerThatComesBack(t *testing.T) {
	var log strings.Builder
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	defer l.Close()
	s := must(statsd.NewPlain("tcp://"+l.Addr().String(), tags, slog.New(slog.NewTextHandler(&log, nil))))
	lose := func() { s.Count("lost", 1); s.Flush() }
	lose()
	must(l.Accept()).Close()
	for log.Len() == 0 { // a write fails only after the server's reset
		lose()
	}
	statsd.SetFailedAt(s, time.Now().Add(time.Hour))
	lose()
	statsd.SetFailedAt(s, time.Now().Add(-time.Hour))
	send(s)
	if got := readAll(l); got != plainLines || strings.Count(log.String(), "do not reach") != 1 || !strings.Contains(log.String(), "again") {
		t.Errorf("the server got %q, and the log has %s", got, &log)
	}
}

func TestDatadogWithMogrifiers(t *testing.T) {
	conn := must(net.ListenPacket("udp", "127.0.0.1:0"))
	defer conn.Close()
	mogrifiers := must(statsd.ParseMogrifiers(`[
		{"pattern": "^rule\\.(.*)\\.(.*)\\.(.*)$", "name": "rule.$3_total", "tags": "domain:$1,key:$2$9"}, {"pattern": "hits", "name": "second"}]`))
	send(must(statsd.NewDatadog(conn.LocalAddr().String(), tags, mogrifiers, quiet)))
	got := strings.Join(receive(t, conn, 2), "")
	for _, want := range []string{"rule.hits_total:3|c|#", "domain:web,env:prod,key:user$9,zone:eu_1", "server.time:1.500000|ms|#"} {
		if !strings.Contains(got, want) || strings.Contains(got, "idle") {
			t.Errorf("the agent got %q, want %q", got, want)
		}
	}
}

// Envoy Gateway's file has timer_type, which statsd_exporter rejects since version 0.31.
const mapping = `
mappings:
- {match: "rule.*.*.hits", name: hits, timer_type: histogram, labels: {domain: $1, key: $2}}
- {match: 'server\.(.*)', match_type: regex, name: "${1}_seconds", timer_type: histogram, scale: 0.001, buckets: [0.002]}
- {match: "dropped.*", name: none, action: drop}
`

func TestAMappingToPrometheus(t *testing.T) {
	path := filepath.Join(t.TempDir(), "mapping.yaml")
	registry := prometheus.NewRegistry()
	if err := os.WriteFile(path, []byte(mapping), 0o600); err != nil {
		t.Fatal(err)
	}
	s := must(statsd.NewMapped(path, nil, registry, quiet))
	s.Count("dropped.a", 1)
	s.Count("not.mapped", 1)
	s.Count("rule.web.user.hits", 1)
	send(s)
	var got strings.Builder
	for _, family := range must(registry.Gather()) {
		expfmt.MetricFamilyToText(&got, family)
	}
	for _, want := range []string{`hits{domain="web",key="user"} 4`, `hits{domain="web",key="idle"} 0`, `time_seconds_bucket{le="0.002"} 1`, "not_mapped 1"} {
		if !strings.Contains(got.String(), want+"\n") || strings.Contains(got.String(), "dropped") {
			t.Errorf("the metrics are %s, want %s", &got, want)
		}
	}
}

func TestMistakesInSettings(t *testing.T) {
	second := func(_ any, err error) error { return err }
	for want, err := range map[string]error{
		"write KEY:VALUE":   second(statsd.ParseTags("a:b,c")),
		"write a JSON list": second(statsd.ParseMogrifiers("hits")),
		"set both":          second(statsd.ParseMogrifiers(`[{"name": "a"}]`)),
		"missing closing":   second(statsd.ParseMogrifiers(`[{"name": "a", "pattern": "("}]`)),
		"write tcp://":      second(statsd.NewPlain("127.0.0.1:1", nil, quiet)),
		"write HOST:PORT":   second(statsd.NewDatadog("agent", nil, nil, quiet)),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
