package expression_test

import (
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
)

// Spelling never changes a real key, so patterns that match keep their meaning.
func FuzzSpell(f *testing.F) {
	var compiler expression.Compiler
	var keys []*expression.String
	for _, source := range []string{
		"descriptor['v'].lowerAscii()", "descriptor['v'].upperAscii().trim()", "descriptor['v'].trim().lowerAscii()",
		"descriptor['v'].network(24, 64)", "'user ' + descriptor['v'].lowerAscii()", "sha256(descriptor['v'].lowerAscii())",
		"descriptor['v'].lowerAscii().replace(' ', '').replace('+', '00')", "descriptor['v'].replace('-', '').replace(' ', '-').replace('ob', '')",
	} {
		key, err := compiler.String(source)
		if err != nil {
			f.Fatal(err)
		}
		keys = append(keys, key)
	}
	for _, value := range []string{"Bob@example.com", " é ", "[2001:DB8::7]:443", "::ffff:192.0.2.1", "10.0.0.0/8", "user Bob"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		for _, key := range keys {
			spelled, _ := key.Spell(value)
			if again, _ := key.Spell(spelled); again != spelled {
				t.Errorf("%s spells %q as %q, and that as %q", key.Source(), value, spelled, again)
			}
			if _, isNetwork := expression.ParseNetwork(value); isNetwork {
				continue // a typed network stands for its addresses
			}
			result, _ := key.Eval(&expression.Input{Descriptor: &request.Descriptor{Entries: []request.Entry{{Key: "v", Value: value}}}})
			if got, ok := key.Spell(result); !ok || got != result {
				t.Errorf("%s returns %q, but spells it as %q", key.Source(), result, got)
			}
		}
	})
}
