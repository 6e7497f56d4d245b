package clientname_test

import (
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/clientname"
)

func TestWhomAHashNames(t *testing.T) {
	const right, wrong = "Basic YWxpY2U6YQ==", "Basic YWxpY2U6Yg==" // alice:a and alice:b
	for _, c := range []struct {
		hash, part string
		want       bool
	}{
		{"#2bd806c97f0e00af", "alice", true}, // policies have these digits, so they must never change
		{"#2bd806c97f0e00a0", "alice", false},
		{"#2bd806c9", "alice", true},
		{"203.0.113.0/24#2bd806c9", "alice", true},
		{"channel#2bd806c9", "alice", false},
		{"#00000000", "", false},
		{"#2bd806c97f0e00af", right, true},
		{clientname.Of(wrong).String(), right, false}, // blocking a password guesser must not block the user
	} {
		if hash, _ := clientname.Parse(c.hash); hash.Matches(clientname.Of(c.part)) != c.want {
			t.Errorf("%s matches %q: want %v", c.hash, c.part, c.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"", "#", "#2bd806c9", "::/0#2bd806c97f0e00af", "#2bd8_6c9", "Basic YWxpY2U6YQ=="} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if hash, ok := clientname.Parse(text); ok && !strings.HasSuffix(text, hash.String()) {
			t.Errorf("%q is read as %s", text, hash)
		}
		own := clientname.Of(text)
		if hash, _ := clientname.Parse(own.String()); hash != own || hash.Matches(own) != (text != "") {
			t.Errorf("%s does not name %q", own, text)
		}
	})
}
