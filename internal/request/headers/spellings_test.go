package headers_test

import (
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/sluice-dev/sluice/internal/request/headers"
)

// sameValue has one value for all headers.
type sameValue string

func (v sameValue) Get(string) string { return string(v) }

func TestSpellingsAreThoseOfCGI(t *testing.T) {
	punctuation := regexp.MustCompile("[^A-Z0-9]")
	variable := func(name string) string { return punctuation.ReplaceAllString(strings.ToUpper(name), "_") }
	names := rapid.StringMatching(`[xX][-_.~1]{1,2}[aAb]`)
	rapid.Check(t, func(t *rapid.T) {
		read := strings.ToLower(names.Draw(t, "read"))
		s := headers.NewSpellings([]string{read}, nil)
		for _, sent := range rapid.SliceOfN(names, 20, 20).Draw(t, "sent") {
			want := variable(sent) == variable(read) && !strings.EqualFold(sent, read)
			if got := s.Append(nil, sent, "a", sameValue("b")); (got != nil) != want {
				t.Fatalf("%s is another spelling of %q", sent, got)
			}
			if got := s.Append(nil, sent, "a", sameValue("a")); got != nil {
				t.Fatalf("%s conflicts with %q despite an equal value", sent, got)
			}
		}
	})
}
