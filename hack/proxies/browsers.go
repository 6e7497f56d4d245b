package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// browsersName selects this check in --only.
const browsersName = "browsers"

// browserPage calls an address whose quota is used up, first without and then with a preflight, and reports what it can read.
const browserPage = `<script type="module">
const query = new URLSearchParams(location.search);
const seen = [];
for (const options of [{}, {method: "PUT", headers: {Authorization: "a", "Content-Type": "application/json"}, body: "{}"}]) {
  const call = fetch(query.get("api"), {credentials: query.get("credentials"), ...options});
  seen.push(await call.then((r) => r.status + " " + (r.headers.get("Retry-After") > 0), String));
}
await fetch("/", {method: "POST", body: seen.join(", ")});
</script>`

// checkBrowsers checks that Chromium can read a denial, and that other answers keep the application's own CORS headers.
func (s *stage) checkBrowsers() error {
	app := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/own" {
			w.Header().Set(cors, "https://own.example")
		}
		if r.URL.Path == "/forbidden" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer app.Close()
	return s.forEachGenerated(browsersName, func(g generated) error {
		address := app.Listener.Addr().String()
		if err := errors.Join(s.checkBrowser(g, address, false), s.checkBrowser(g, address, true)); err != nil {
			return err
		}
		s.Say("browsers: ✓ %s: Chromium reads the 429 and Retry-After, also after a denied preflight", g.name)
		return nil
	})
}

func (s *stage) checkBrowser(g generated, app string, anyOrigin bool) error {
	var seen atomic.Value
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); len(body) > 0 {
			seen.Store(string(body))
		}
		fmt.Fprint(w, browserPage)
	}))
	defer page.Close()
	origins := []string{"https://a-rather-long-name-for-a-preview.eu-central-1.shop.example", page.URL}
	credentials := "include"
	if anyOrigin {
		origins = []string{"*"}
		credentials = "omit"
	}
	i, err := g.start(app, func(c *proxyconfig.Config) { c.Origins = origins })
	if err != nil {
		return err
	}
	defer program.Stop(i.Program)
	stranger := ask{target: "/path/" + newID(), header: map[string]string{"Origin": page.URL + ".other.example"}}
	if err := errors.Join(i.useUp(s.Context, stranger), keepsOwnHeaders(s.Context, i, page.URL), fieldsOfDenial(s.Context, i)); err != nil {
		return err
	}
	if got, err := i.send(s.Context, stranger); err != nil || (got.Header.Get(cors) != "") != anyOrigin {
		return errors.Join(err, fmt.Errorf("with the origins %v, another page gets the wrong access to a denial", origins))
	}
	browser, err := s.openInChromium(fmt.Sprintf("%s/?credentials=%s&api=http://%s%s", page.URL, credentials, i.V4, stranger.target))
	if err != nil {
		return err
	}
	defer program.Stop(browser)
	err = s.Eventually("the page's report", func() error {
		if seen.Load() == nil {
			return errors.Join(browser.Failed(), errors.New("it has sent none"))
		}
		return nil
	})
	if want := "429 true, 429 true"; err == nil && seen.Load() != want {
		return fmt.Errorf("with the origins %v, the page reads %q, want %q", origins, seen.Load(), want)
	}
	return err
}

func (s *stage) openInChromium(url string) (*program.Program, error) {
	path, err := exec.CommandContext(s.Context, "hack/console/chromium.sh").Output()
	if err != nil || len(path) == 0 {
		return nil, errors.Join(err, errors.New("hack/console/chromium.sh finds no Chromium: install it"))
	}
	name := "chromium-" + newID()
	home := filepath.Join(s.Dir, name)
	return s.Start(name, []string{"HOME=" + home}, strings.TrimSpace(string(path)),
		"--headless", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage", "--user-data-dir="+home,
		"--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", url)
}

// keepsOwnHeaders checks the admitted requests and preflights of an allowed origin.
func keepsOwnHeaders(ctx context.Context, i instance, origin string) error {
	for target, want := range map[string]string{"/": "", "/forbidden": "", "/own": cors + "[https://own.example]"} {
		for _, method := range []string{http.MethodGet, http.MethodOptions} {
			got, err := i.send(ctx, ask{method: method, target: target, header: map[string]string{"Origin": origin, "Access-Control-Request-Method": "PUT"}})
			if err != nil {
				return err
			}
			var all string
			for name, values := range got.Header {
				if strings.HasPrefix(name, "Access-Control-") {
					all += fmt.Sprint(name, values)
				}
			}
			if all != want {
				return fmt.Errorf("%s %s has the CORS headers %q, want %q", method, target, all, want)
			}
		}
	}
	return nil
}
