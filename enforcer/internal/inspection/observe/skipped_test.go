package observe

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/request"
)

func TestALimitThatNeverSeesItsKeyGetsAWarning(t *testing.T) {
	for path, want := range map[string]bool{"/api": true, "/other": false} {
		p := shopPolicy("p", "request.headers['x-key']", "")
		p.Limits[0].When = []string{"'x-key' in request.headers", "request.path == '/api'"}
		o := observed(t, p)
		req := &request.Request{Domain: "p", Cost: 1, HTTP: &request.HTTP{Path: path}}
		for range manySamples {
			o.skips.add(now(), o.domainOf(req), req)
		}
		if got := fmt.Sprint(o.Unsupplied()); strings.Contains(got, "lack request.headers['x-key']") != want {
			t.Errorf("for %s, the warnings are %q", path, got)
		}
		req.HTTP.Headers = request.Values{"x-key": "a"}
		frontend(o, "extproc").Decide(req, &request.Answer{})
		if got := o.Unsupplied(); len(got) > 0 {
			t.Errorf("after one request with the key, the warnings are %v", got)
		}
	}
}

func TestAFieldThatNoBodyHasGetsAWarning(t *testing.T) {
	for method, want := range map[string]bool{"POST": true, "GET": false} {
		p := shopPolicy("p", "request.json['name']", "")
		p.Limits[0].When = []string{"request.json['name'] != ''"}
		o := observed(t, p)
		req := &request.Request{Domain: "p", Cost: 1, HTTP: &request.HTTP{Method: method, JSON: request.Values{"email": "a"}}}
		for range manySamples {
			o.skips.add(now(), o.domainOf(req), req)
		}
		if got := fmt.Sprint(o.Unsupplied()); strings.Contains(got, "lack request.json['name']") != want {
			t.Errorf("for %s, the warnings are %q", method, got)
		}
	}
}
