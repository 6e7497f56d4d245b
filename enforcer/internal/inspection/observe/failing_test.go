package observe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestABodyWithoutTheFieldOfACostGetsAWarning(t *testing.T) {
	for pages, want := range map[string]bool{"5": false, "": true} {
		o := observed(t, shopPolicy("p", "'a'", "int(request.json['pages'])"))
		req := &request.Request{Domain: "p", Cost: 1, HTTP: &request.HTTP{JSON: request.Values{"pages": pages}}}
		frontend(o, "extproc").Decide(req, &request.Answer{})
		if got := fmt.Sprint(o.Unsupplied()); strings.Contains(got, "so they cost 1") != want {
			t.Errorf("with the field %q, the warnings are %q", pages, got)
		}
	}
}
