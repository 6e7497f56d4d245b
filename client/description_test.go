package client

import (
	"testing"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// Otherwise a denial for a second key would be remembered for the first.
func TestEachSpellingOfAParameterIsPartOfTheIdentity(t *testing.T) {
	names := &limitsv1.Names{Names: []string{"user_id"}}
	for more, differs := range map[string]bool{"user_id[0]=b": true, "+user.id=b": true, "x=1;user_id=b": true, "page=2&_=17": false} {
		if got := selectParameters(names, "user_id=a&"+more); (got != selectParameters(names, "user_id=a")) != differs {
			t.Errorf("with %s, the identity has %q", more, got)
		}
	}
}
