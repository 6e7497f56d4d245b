package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluice-dev/sluice/internal/testkit/stall"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

const (
	assets         = 50
	slotsPerClient = 8
	word           = "refrigerator" // more letters than a client has slots
)

// shop is an application that counts its requests, and never cancels work.
type shop struct {
	address                   string
	assets, searches, reports atomic.Int64
}

// startShop starts the application. Reports and incomplete searches last until the test ends, so their clients always leave first.
func startShop(t *testing.T) *shop {
	t.Helper()
	s := &shop{}
	html := readFile(t, "testdata/applications/shop.html")
	mux := http.NewServeMux()
	mux.HandleFunc("/{$}", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, html)
		for i := range assets {
			fmt.Fprintf(w, `<link rel="stylesheet" href="/assets/%d.css">`, i)
		}
	})
	mux.HandleFunc("/assets/", func(w http.ResponseWriter, _ *http.Request) {
		s.assets.Add(1)
		w.Header().Set("Content-Type", "text/css")
		w.Header().Set("Cache-Control", "no-store")
	})
	mux.HandleFunc("/search", func(w http.ResponseWriter, r *http.Request) {
		s.searches.Add(1)
		if r.FormValue("q") != word {
			<-t.Context().Done()
		}
		fmt.Fprint(w, "found")
	})
	mux.HandleFunc("/reports/", func(http.ResponseWriter, *http.Request) {
		s.reports.Add(1)
		<-t.Context().Done()
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	return s
}

// visit opens a site through a load balancer with TLS. Without TLS, Chromium would use HTTP/1.1, and send only six requests at once.
func visit(t *testing.T, site string) *page {
	t.Helper()
	target, err := url.Parse(site)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) {
		w.WriteHeader(http.StatusBadGateway) // the default also logs each cancelled search
	}
	balancer := httptest.NewUnstartedServer(proxy)
	balancer.EnableHTTP2 = true
	balancer.StartTLS()
	t.Cleanup(balancer.Close)
	p := open(t, balancer.URL, chromedp.IgnoreCertErrors)
	if got := value[string](p, "performance.getEntriesByType('navigation')[0].nextHopProtocol"); got != "h2" {
		t.Fatalf("the browser uses %q, want h2", got)
	}
	return p
}

// browse types the word, and loads the page a second time. It returns an error if a request has failed.
func (s *shop) browse(p *page) error {
	for i, letter := range word {
		p.do(chromedp.KeyEvent(string(letter)))
		wait.Until(p.t, "the search to arrive", func() bool { return int(s.searches.Load()) > i || p.err() != nil })
	}
	if err := p.err(); err != nil {
		return fmt.Errorf("the application got %d assets and %d searches: %w", s.assets.Load(), s.searches.Load(), err)
	}
	p.sees("output", "found")
	p.do(chromedp.Reload())
	if got := s.assets.Load(); got != 2*assets {
		return errors.Join(fmt.Errorf("the application got %d assets, want %d", got, 2*assets), p.err())
	}
	return p.err()
}

// judgeVisit fails the test for any 429. A stall can explain other errors.
func judgeVisit(t *testing.T, meter *stall.Meter, err error) {
	t.Helper()
	if err != nil && strings.Contains(err.Error(), "status of 429") {
		t.Fatal(err)
	}
	must(t, meter.Judge(t.Output(), err))
}

func TestTheFirstRateSparesAVisitor(t *testing.T) {
	suite.Only(t, suite.Applications)
	s := startShop(t)
	site := protect(t, "nginx", firstExample(t, "proxies.md"), s.address)
	meter := stall.Start()
	judgeVisit(t, meter, s.browse(visit(t, site)))
}

func TestTheFirstQueueSparesAVisitorBesideAnImpatientClient(t *testing.T) {
	suite.Only(t, suite.Applications)
	policy := recipe(t, "slow-routes.yaml")
	if !strings.HasSuffix(strings.ReplaceAll(policy, "\n  ", "\n"), firstExample(t, "shares.md")) {
		t.Fatal("docs/shares.md does not begin with the limits of slow-routes.yaml")
	}
	s := startShop(t)
	site := protect(t, "envoy", policy, s.address)
	meter := stall.Start()
	p := visit(t, site)

	report, err := http.NewRequestWithContext(t.Context(), http.MethodGet, site+"/reports/7", nil)
	must(t, err)
	report.Header.Set("X-Api-Key", "impatient")
	running := func() int { return int(s.reports.Load()) }
	for range slotsPerClient + 2 {
		abandon(t, report, running)
	}
	checkCount(t, meter, "abandoned reports", running(), slotsPerClient)
	judgeVisit(t, meter, s.browse(p))
}
