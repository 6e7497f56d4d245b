package suggest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/replay/accesslog"
	"github.com/sluice-dev/sluice/plugin/internal/suggest"
)

const (
	chrome    = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"
	googlebot = "Mozilla/5.0 (compatible; Googlebot/2.1; +http://www.google.com/bot.html)"
)

// visit returns lines of nginx with milliseconds, for some requests of a numbered client. They begin at some time after
// noon, and are spread evenly over a length of time.
func visit(client int, agent string, from, length time.Duration, requests int, path string) string {
	var log strings.Builder
	for i := range requests {
		t := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC).Add(from + length*time.Duration(i)/time.Duration(requests))
		fmt.Fprintf(&log, `10.%d.%d.%d - - [%s] "GET %s HTTP/1.1" 200 512 "-" "%s" "-" msec=%d.%03d request_time=0.000`+"\n",
			client>>16, client>>8&255, client&255, t.Format("02/Jan/2006:15:04:05 -0700"), path, agent, t.Unix(), t.Nanosecond()/1e6)
	}
	return log.String()
}

// line returns one request of a script.
func line(client int, at time.Duration) string {
	return visit(client, "curl/8.5", at, 0, 1, "/api/items")
}

// steady returns a log in which each client sends a request every 10 seconds.
func steady(clients int, from, until time.Duration) string {
	var log strings.Builder
	for at := from; at <= until; at += 10 * time.Second {
		for client := range clients {
			log.WriteString(line(client, at))
		}
	}
	return log.String()
}

func open(t testing.TB, log string) *accesslog.Reader {
	t.Helper()
	r, err := accesslog.Open([]string{"-"}, accesslog.Options{Stdin: strings.NewReader(log)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

func byAddress() suggest.Options {
	return suggest.Options{Key: []string{"source.address"}, Untouched: 99, Name: "web", Top: 5}
}

func run(t testing.TB, log string, o suggest.Options) *suggest.Result {
	t.Helper()
	r, err := suggest.Run(t.Context(), open(t, log), o)
	if err != nil {
		t.Fatal(err)
	}
	return r
}
