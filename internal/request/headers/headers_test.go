package headers_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/request/headers"
)

func TestConflicts(t *testing.T) {
	h := http.Header{
		"User-Agent": {"curl"}, "X-Same": {"a", "a"}, "X-None": {},
		"X-Forwarded-For": {"192.0.2.1", "192.0.2.2"}, "Cookie": {"a=1", "b=2"}, "accept": {"text/html", "*/*"},
	}
	if got := headers.Conflicts(h); got != nil {
		t.Errorf("single values, equal values and lists have the conflicts %q", got)
	}
	h["X-Api-Key"] = []string{"a", "b", "a"}
	h["Authorization"] = []string{"", "Bearer b"}
	h["x-plan"] = []string{"a", "A"}
	if got, want := headers.Conflicts(h), []string{"authorization", "x-api-key", "x-plan"}; !slices.Equal(got, want) {
		t.Errorf("the conflicts are %q, want %q", got, want)
	}
}

func TestAnOrdinaryRequestAllocatesNothing(t *testing.T) {
	h := http.Header{"User-Agent": {"curl"}, "X-Api-Key": {"a"}}
	if n := testing.AllocsPerRun(100, func() { headers.Conflicts(h) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}
