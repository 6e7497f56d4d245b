package suggest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/accesslog"
	"github.com/sluice-dev/sluice/internal/suggest"
)

// line returns a line of nginx with milliseconds, for a request of a numbered client at some time after noon.
func line(client int, at time.Duration) string {
	t := time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC).Add(at)
	return fmt.Sprintf(`10.%d.%d.%d - - [%s] "GET /api/items HTTP/1.1" 200 512 "-" "curl/8.5" "-" msec=%d.%03d request_time=0.000`+"\n",
		client>>16, client>>8&255, client&255, t.Format("02/Jan/2006:15:04:05 -0700"), t.Unix(), t.Nanosecond()/1e6)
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
