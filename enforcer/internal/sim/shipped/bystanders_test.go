package shipped

import (
	"net/http"
	"slices"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/policy/match"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/source/files"
)

func TestBystandersShareNoEmptyKey(t *testing.T) {
	for _, path := range append(policyFiles(t, "samples"), policyFiles(t, "cookbook")...) {
		file, err := files.Load(t.Context(), path)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range file.Document.Policies {
			for _, l := range p.Limits {
				// A FairShare divides a capacity, which requests without a key use too. And if they could skip the slots for each client
				// in a policy with keepAbandoned, a client would take all workers by leaving out its key.
				if l.Algorithm != policy.FairShare && (l.InFlight == nil || !slices.ContainsFunc(p.Limits, keepsAbandoned)) {
					checkBystanders(t, p, l)
				}
			}
		}
	}
}

func keepsAbandoned(l policy.Limit) bool { return l.InFlight != nil && l.InFlight.KeepAbandoned != "" }

// checkBystanders sends a visit to the login page, and a preflight for each path that a limit may select.
func checkBystanders(t *testing.T, p policy.Policy, l policy.Limit) {
	p.Limits = []policy.Limit{l}
	domain := compile(t, p).Domain(p.Domain)
	var bystanders []*request.HTTP
	if p.Name != "model-routes" { // its purpose is to deny each page that it does not list
		bystanders = append(bystanders, anonymous(http.MethodGet, "/login"))
	}
	for _, path := range wordsOf(l) {
		bystanders = append(bystanders, anonymous(http.MethodOptions, path))
	}
	for _, h := range bystanders {
		for _, f := range match.AppliedAt(epoch, domain, &request.Request{Domain: p.Domain, HTTP: h, Cost: 1}) {
			for _, part := range f.Key {
				if part.Value == "" {
					t.Errorf("%s/%s counts %s %s without a value for %s: add a condition", p.Name, l.Name, h.Method, h.Path, part.Source)
					return
				}
			}
		}
	}
}

func anonymous(method, path string) *request.HTTP {
	nothing := constant("")
	return &request.HTTP{
		Method: method, Path: path, Host: "example.com", Source: "192.0.2.1", Route: &request.Route{Rule: "login"},
		Headers: nothing, Query: nothing, JSON: nothing,
	}
}
