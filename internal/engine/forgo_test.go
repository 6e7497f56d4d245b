package engine_test

import (
	"fmt"
	"testing"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/sim"
)

// A node has leased the last token of a client's quota for a request that a second limit denies. The client then
// asks another node for a path that the second limit admits.
func TestADeniedRequestReturnsTheLastTokenOfAnotherLimit(t *testing.T) {
	quota := window(policy.FixedWindow, "Exact", policy.Rate{Requests: 2, Per: "Month"})
	paths := quota
	paths.Name = "paths"
	paths.Key = []string{"request.path"}
	paths.Rate.Requests = 1
	p := newPool(t, 1, 3, sim.Link{Min: limit.Millisecond / 10, Max: limit.Millisecond}, compile(t, quota, paths))
	p.Run(4 * limit.Second)
	admits := func(node int, key, path string) (admitted bool) {
		req := client(key)
		req.HTTP.Path = path
		p.askAndWait(node%3, req, func(ans *request.Answer, _ limit.Span) { admitted = ans.Outcome == request.Admitted })
		p.Run(10 * limit.Millisecond)
		return admitted
	}
	for i := range 30 { // so that the nodes have all combinations of roles
		key := fmt.Sprint("client-", i)
		got := [...]bool{admits(i, key, "/a/"+key), admits(i+1, key, "/a/"+key), admits(i+2, key, "/b/"+key), admits(i, key, "/c/"+key)}
		if want := [...]bool{true, false, true, false}; got != want {
			t.Errorf("%s: admitted %v, want %v", key, got, want)
		}
	}
}
