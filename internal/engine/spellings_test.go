package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

func TestOtherSpellingsOfAHeader(t *testing.T) {
	const computed = "request.method"
	for name, c := range map[string]struct{ enforced, shadow, sent, conflict string }{
		"alone":                    {"'a-b'", "", "a_b=1", "a-b"},
		"with a dot":               {"'a-b-c'", "", "a-b.c=1", "a-b-c"},
		"beside another value":     {"'a-b'", "", "a-b=1 a_b=2", "a-b"},
		"empty beside a value":     {"'a-b'", "", "a-b=1 a_b=", "a-b"},
		"after an equal value":     {"'a-b'", "", "a-b=1 a_b=1 a_b=2", "a-b"},
		"the other direction":      {"'a_b'", "", "a-b=1", "a_b"},
		"of a list":                {"'accept-language'", "", "accept_language=de", "accept-language"},
		"equal values":             {"'a-b'", "", "a-b=1 a_b=1 a.b=1", ""},
		"unread":                   {"'a-b'", "", "a_c=1 a-c=2 ab=3 a1b=4", ""},
		"both are read":            {"'a-b' 'a_b'", "", "a-b=1 a_b=2", ""},
		"a third spelling":         {"'a-b' 'a_b'", "", "a.b=1", "a-b"},
		"a computed name":          {computed, "", "a-b=1 a_b=2", ""},
		"computed and spelled out": {computed + " 'a-b'", "", "a_b=1", "a-b"},
		"shadow":                   {computed, "'a-b'", "a_b=1", ""},
		"shadow excuses nothing":   {"'a-b'", "'a_b'", "a_b=1", "a-b"},
		"shadow refuses nothing":   {"'a-b'", "'a_b'", "a-b=1", ""},
	} {
		var limits []policy.Limit
		for i, read := range strings.Fields(c.enforced + " " + c.shadow) {
			l := total(fmt.Sprint("limit-", i), 10, "1h")
			l.Key = []string{"request.headers[" + read + "]"}
			if read == c.shadow {
				l.Mode = policy.Shadow
			}
			limits = append(limits, l)
		}
		var sent canonical.Headers
		for line := range strings.FieldsSeq(c.sent) {
			header, value, _ := strings.Cut(line, "=")
			sent = append(sent, canonical.Header{Name: header, Value: value})
		}
		req := client("a")
		req.HTTP.Headers = &sent
		e := newEngine(t, compile(t, limits...))
		var tried, decided request.Answer
		e.Inspector().Try(start, req, &tried)
		e.Decide(start, req, &decided, nil)
		for _, ans := range []*request.Answer{&tried, &decided} {
			if ans.Conflict != c.conflict || (ans.Outcome == request.Denied) != (c.conflict != "") {
				t.Errorf("%s: %v with the conflict %q, want %q", name, ans.Outcome, ans.Conflict, c.conflict)
			}
		}
	}
}
