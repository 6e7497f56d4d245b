package main

import (
	"fmt"
	"net/http"

	"golang.org/x/sync/errgroup"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// checkDelay checks that nginx delays a burst if its address of Sluice declares a wait. It does nothing if nginx is not checked.
func (s *stage) checkDelay(e *program.Enforcer) error {
	const burst = 5
	i, err := s.startChanged("nginx", "wait", e, func(site) []string {
		return []string{"&hops=1;", "&hops=1&wait=10s;", "proxy_read_timeout 150ms", "proxy_read_timeout 10150ms", proxytest.NginxFailsOpen, ""}
	})
	if i == nil {
		return err
	}
	var sending errgroup.Group
	for range burst {
		sending.Go(func() error { _, err := i.expect(s.Context, http.StatusOK, ask{target: "/delayed"}); return err })
	}
	if err := sending.Wait(); err != nil {
		return fmt.Errorf("%s: %w", i.Name, err)
	}
	s.Say("%s: a burst is delayed, and not denied", i.Name)
	return nil
}

// checkForgedWait checks that a client cannot declare a wait through a Caddy that forwards its query. It does nothing if Caddy
// is not checked.
func (s *stage) checkForgedWait(e *program.Enforcer) error {
	i, err := s.startChanged("Caddy", "forged-wait", e, func(site) []string {
		return []string{"/v1/auth/shop?headers=x-forwarded&hops=1", "/v1/auth/shop", "response_header_timeout 150ms", "response_header_timeout 5s"}
	})
	if i == nil {
		return err
	}
	for _, status := range []int{http.StatusOK, http.StatusTooManyRequests} { // a wait would outlast Caddy, which then fails open
		if _, err := i.expect(s.Context, status, ask{target: "/rare?wait=60s"}); err != nil {
			return fmt.Errorf("%s: %w", i.Name, err)
		}
	}
	s.Say("%s: a client cannot declare a wait", i.Name)
	return nil
}
