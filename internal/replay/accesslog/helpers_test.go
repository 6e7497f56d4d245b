package accesslog

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// describe returns an entry on one line, without its empty values.
func describe(e *Entry) string {
	h := &e.HTTP
	text := fmt.Sprintf("%s %s %s %s%s %d", e.Time.Time().Format("15:04:05.999"), h.Source, h.Method, h.Host, h.Path, e.Status)
	if e.Duration != 0 {
		text += " took " + time.Duration(e.Duration).String()
	}
	if query := *h.Query.(*canonical.Query); query != "" {
		text += " ?" + string(query)
	}
	if r := h.Route; r != nil {
		text += " " + r.Kind + ":" + r.Namespace + "/" + r.Name
	}
	for name, value := range h.Headers.(*canonical.Headers).All() {
		text += " " + name + "=" + value
	}
	return text
}

// open returns a Reader for a text on standard input.
func open(t testing.TB, text string, o Options) *Reader {
	t.Helper()
	o.Stdin = strings.NewReader(text)
	r, err := Open([]string{"-"}, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = r.Close() })
	return r
}

// collect returns the results of f for all entries.
func collect[T any](t testing.TB, r *Reader, f func(*Entry) T) (all []T) {
	t.Helper()
	for {
		e, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, f(e))
	}
}
