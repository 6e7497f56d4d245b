package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// sitesName selects this check in --only.
const sitesName = "sites"

// Each site has these headers, and this error page.
const (
	hsts      = "Strict-Transport-Security"
	cors      = "Access-Control-Allow-Origin"
	errorPage = "Sorry"
)

// realSite is a proxy with the settings of an existing site, with and without a shipped file.
type realSite struct {
	name          string
	with, without proxy
	caches        bool
	bareDenials   bool // the site sets its headers in a place that a denial does not reach
}

// siteApplication is the application of all sites.
type siteApplication struct{ pages atomic.Int64 }

func (a *siteApplication) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	size, _ := io.Copy(io.Discard, r.Body) // the response shows a short body
	w.Header().Set("Content-Type", "text/html")
	switch {
	case r.URL.Path == "/broken":
		panic(http.ErrAbortHandler)
	case r.URL.Path == "/sorry":
		fmt.Fprint(w, errorPage)
	case r.URL.Path == "/forbidden":
		http.Error(w, "the application says no", http.StatusForbidden)
	case r.URL.Path == "/missing":
		http.NotFound(w, r)
	case r.URL.Path == "/login":
		w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		http.Redirect(w, r, "/page", http.StatusSeeOther)
	case r.Method == http.MethodGet:
		a.pages.Add(1)
		w.Header().Set("Cache-Control", "public, max-age=600")
		fmt.Fprint(w, r.RequestURI, strings.Repeat(" text", 300))
	default:
		fmt.Fprint(w, r.Method, size)
	}
}

// visit is a request to a site. Shows, unless nil, proves that a setting of the site is in effect.
type visit struct {
	name string
	ask
	shows func(*answer) bool
}

func visits() []visit {
	upload := strings.Repeat("x", 3<<20)
	arrived := func(a *answer) bool { return a.text == fmt.Sprint(http.MethodPost, len(upload)) }
	return []visit{
		{"a compressed page", ask{target: "/page"}, func(a *answer) bool { return a.Uncompressed && has(a, hsts, cors) == nil }},
		{"the same page again", ask{target: "/page"}, nil},
		{"an encoded path", ask{target: "/caf%C3%A9?x=%2F"}, nil},
		{"a preflight", ask{method: http.MethodOptions, target: "/api", repeated: http.Header{"Access-Control-Request-Method": {"PUT"}}}, nil},
		{"a redirect with cookies", ask{method: http.MethodPost, target: "/login"}, nil},
		{"an upload", ask{method: http.MethodPost, target: "/upload", body: upload}, arrived},
		{"a chunked upload", ask{method: http.MethodPost, target: "/upload", body: upload, chunked: true}, arrived},
		{"a 403", ask{target: "/forbidden"}, nil},
		{"a 404", ask{target: "/missing"}, nil},
		{"a request that nginx or Caddy blocks", ask{target: "/blocked", from: blockedClient}, nil},
		{"an error page", ask{method: http.MethodPost, target: "/broken"}, func(a *answer) bool { return a.text == errorPage }},
	}
}

// fromBrowser adds the headers of a browser with an API key.
func fromBrowser(a ask, key string) ask {
	a.header = map[string]string{"Host": "site.example", "Origin": "https://other.example", "X-Api-Key": key, "X-Customer": key}
	return a
}

// checkSites checks that a shipped file limits the requests of an existing site, and changes nothing else.
func (s *stage) checkSites() error {
	sites := slices.DeleteFunc(realSites(), func(r realSite) bool { return !s.opts.selects(sitesName, r.with.name) })
	if len(sites) == 0 {
		return nil
	}
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return err
	}
	var errs []error
	for _, r := range sites {
		if programs[r.with.program] == "" {
			continue
		}
		if err := s.checkSite(r, programs[r.with.program]); err != nil {
			errs = append(errs, fmt.Errorf("the site %s: %w; files and logs are in %s", r.name, err, s.Dir))
			continue
		}
		s.Say("sites: ✓ %s is limited, and otherwise answers as without Sluice", r.name)
	}
	return errors.Join(errs...)
}

func (s *stage) checkSite(r realSite, path string) error {
	app := &siteApplication{}
	server := httptest.NewServer(app)
	defer server.Close()
	pool, err := s.startPool("site-"+r.name+"-enforcer", 1)
	if err != nil {
		return err
	}
	defer pool[0].Kill()
	var both []instance
	for n, p := range []proxy{r.with, r.without} {
		i, err := s.startProxyFor(server.Listener.Addr().String(), p, path, fmt.Sprint("site-", r.name, "-", n), p.program == "envoy", slices.Repeat(pool, poolSize))
		if err != nil {
			return err
		}
		defer program.Stop(i.Program)
		if err := s.Eventually(i.Name+" to answer", i.answers); err != nil { // Envoy fails closed, so that this waits for its policies
			return err
		}
		both = append(both, i)
	}
	var errs []error
	for _, v := range visits() {
		errs = append(errs, v.compare(s.Context, both[0], both[1]))
	}
	errs = append(errs, r.limitsPages(s.Context, both[0], app))
	pool[0].Kill()
	if r.with.program != "envoy" && r.with.lacks[factGoneOpen] == "" { // failing open must skip only the limit
		for _, v := range visits() {
			v.name += " without an enforcer"
			errs = append(errs, v.compare(s.Context, both[0], both[1]))
		}
	}
	return errors.Join(errs...)
}

func (v visit) compare(ctx context.Context, with, without instance) error {
	a := fromBrowser(v.ask, newID())
	want, err := without.send(ctx, a)
	if err != nil {
		return fmt.Errorf("%s without Sluice: %w", v.name, err)
	}
	if v.shows != nil && !v.shows(want) {
		return fmt.Errorf("%s does not work even without Sluice: %.400s", v.name, sitesPart(want))
	}
	got, err := with.send(ctx, a)
	if err != nil {
		return fmt.Errorf("%s: %w", v.name, err)
	}
	if sitesPart(got) != sitesPart(want) {
		return fmt.Errorf("%s is %.400s, but without Sluice %.400s", v.name, sitesPart(got), sitesPart(want))
	}
	return nil
}

// sitesPart describes a response without the headers of Sluice, and without those that depend on the time.
func sitesPart(a *answer) string {
	header := a.Header.Clone()
	for name := range header {
		if strings.Contains(name, "Ratelimit") || name == "Date" || name == "Age" || name == "X-Envoy-Upstream-Service-Time" {
			delete(header, name)
		}
	}
	return fmt.Sprintf("%d (compressed: %t) %v %q", a.StatusCode, a.Uncompressed, header, a.text)
}

// limitsPages checks that the site's cache keeps a page, but no admission, denial or quota.
func (r realSite) limitsPages(ctx context.Context, i instance, app *siteApplication) error {
	page := ask{target: "/popular"}
	a := fromBrowser(page, newID())
	before := app.pages.Load()
	if err := i.useUp(ctx, a); err != nil {
		return err
	}
	if r.caches && app.pages.Load()-before == quota {
		return errors.New("the cache has served no page")
	}
	denial, err := i.expect(ctx, http.StatusTooManyRequests, a)
	if err != nil {
		return err
	}
	fields := []string{"Retry-After", "RateLimit"}
	if !r.bareDenials {
		fields = append(fields, hsts, cors)
	}
	other, err := i.expect(ctx, http.StatusOK, fromBrowser(page, ""))
	if err == nil && other.Header.Get("RateLimit") != "" {
		err = fmt.Errorf("a client without a limit gets the quota of another: %s", other.Header.Get("RateLimit"))
	}
	return errors.Join(err, has(denial, fields...))
}
