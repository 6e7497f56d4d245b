package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"

	"github.com/sluice-dev/sluice/enforcer/enforcertest"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// globalName selects this check in --only.
const globalName = "global"

// witness admits all requests, and notes the path and the client that the limits would see, by API key.
type witness struct{ seen sync.Map }

// Decide implements httpcheck.Decider.
func (w *witness) Decide(req *request.Request, ans *request.Answer) {
	w.seen.Store(req.HTTP.Headers.Get("x-api-key"), req.HTTP.Path+" from "+req.HTTP.Source)
	*ans = request.Answer{Outcome: request.NotLimited}
}

// checkGlobalProxies checks each file with forward auth for a proxy whose address is global, as in an IPv6 cluster. Loopback has
// no such address, so the enforcer's handler runs in this process, and is told one.
func (s *stage) checkGlobalProxies() error {
	w := &witness{}
	handler := enforcertest.Checks(w)
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		r.RemoteAddr = "[2001:db8::1]:1234"
		handler.ServeHTTP(out, r)
	}))
	defer server.Close()
	pool := slices.Repeat(program.Pool{{HTTP: server.Listener.Addr().String()}}, poolSize)
	var errs []error
	for _, p := range proxies {
		if slices.Contains([]string{"Envoy", "Envoy-ext_proc", "Envoy-module"}, p.name) {
			continue
		}
		if err := s.checkGlobalProxy(p, pool, w); err != nil {
			errs = append(errs, fmt.Errorf("%s with a global address: %w; files and logs are in %s", p.name, err, s.Dir))
		}
	}
	return errors.Join(errs...)
}

func (s *stage) checkGlobalProxy(p proxy, pool program.Pool, w *witness) error {
	path, err := s.programOf(globalName, p.program)
	if path == "" {
		return err
	}
	i, err := s.startProxy(p, path, globalName+"-"+p.name, true, pool)
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
		return err
	}
	for _, query := range []string{"", "?hops=0", "?hops=1", "?hops=2", "?hops=3", "?headers=x-forwarded&hops=1"} {
		for _, claimed := range []string{"", "203.0.113.9", "203.0.113.9, 2001:db8::9, 10.0.0.9"} {
			id := newID()
			a := ask{target: "/login" + query, from: client, header: map[string]string{"X-Api-Key": id}}
			if claimed != "" {
				a.header["X-Forwarded-For"] = claimed
			}
			got, err := i.send(s.Context, a)
			if err != nil {
				return err
			}
			refusesForgery := query != "" && claimed != "" && got.StatusCode == http.StatusBadRequest
			if seen, _ := w.seen.Load(id); seen != "/login from "+client && !refusesForgery {
				return fmt.Errorf("%s%s gets %s, and the limits see %v", a.target, describe(a.header), got.Status, seen)
			}
		}
	}
	s.Say("global: ✓ %s reports the visitor, whatever that forges", p.name)
	return nil
}
