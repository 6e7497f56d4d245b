package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// boundName selects this check in --only.
const boundName = "bound"

// checkBounds checks that --max-connections also counts work whose client has left.
func (s *stage) checkBounds() error {
	return s.forEachGenerated(boundName, func(g generated) error {
		if g.generator != proxyconfig.Nginx && g.generator != proxyconfig.HAProxy { // the command refuses the flag
			return nil
		}
		if err := s.checkBound(g); err != nil {
			return err
		}
		s.Say("bound: ✓ %s refuses requests until abandoned work has ended", g.name)
		return nil
	})
}

func (s *stage) checkBound(g generated) error {
	const bound = 2
	leave := make(chan context.CancelFunc, bound)
	done := make(chan struct{})
	app := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/work" {
			(<-leave)()
			<-done
		}
	}))
	defer app.Close()
	finish := sync.OnceFunc(func() { close(done) })
	defer finish()
	i, err := g.start(app.Listener.Addr().String(), func(c *proxyconfig.Config) { c.MaxConnections = bound })
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	for range bound {
		ctx, cancel := context.WithCancel(s.Context)
		leave <- cancel
		if got, err := i.send(ctx, ask{target: "/work"}); err == nil {
			return fmt.Errorf("a request within the bound gets %s", got.Status)
		}
	}
	for range 10 {
		got, err := i.send(s.Context, ask{target: "/"})
		if err != nil {
			return err
		}
		if got.StatusCode < http.StatusInternalServerError {
			return fmt.Errorf("a request beyond the bound gets %s", got.Status)
		}
	}
	finish()
	return s.Eventually(i.Name+" to answer again", i.answers)
}
