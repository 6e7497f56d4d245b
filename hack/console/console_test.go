package console

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/sluice-dev/sluice/internal/program"
)

// page is a page in the browser.
type page struct {
	t   *testing.T
	ctx context.Context

	mu       sync.Mutex
	problems []string // errors in the console of the browser
}

// open starts the browser with the console of an enforcer.
func open(t *testing.T, e *program.Enforcer) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(chromium(t)), chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not start as root otherwise
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	p := &page{t: t, ctx: ctx}
	err := chromedp.Listen(ctx, func(event any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch event := event.(type) {
		case *log.EventEntryAdded: // also violations of the Content-Security-Policy
			p.problems = append(p.problems, event.Entry.Text)
		case *runtime.EventExceptionThrown:
			p.problems = append(p.problems, event.ExceptionDetails.Text)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate("http://"+e.Admin+"/"))
	return p
}

func (p *page) do(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	run(p, chromedp.Steps(actions...))
}

// run returns the result of an action.
func run[T any](p *page, action chromedp.Action[T]) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, timeout)
	defer cancel()
	out, err := chromedp.Run(ctx, action)
	if err != nil {
		p.t.Fatal(err)
	}
	return out
}

// value returns the value of a JavaScript expression.
func value[T any](p *page, expression string) T {
	p.t.Helper()
	return run(p, chromedp.Evaluate[T](expression))
}

// sees waits until an element shows all texts.
func (p *page) sees(selector string, texts ...string) {
	p.t.Helper()
	eventually(p.t, selector, func() error {
		got := value[string](p, fmt.Sprintf("document.querySelector(%q).innerText", selector))
		for _, want := range texts {
			if !strings.Contains(got, want) {
				return fmt.Errorf("%q is missing in:\n%s", want, got)
			}
		}
		return nil
	})
}

// looks checks the page in a width and colour scheme. With SCREENSHOTS=FOLDER it also writes a
// picture.
func (p *page) looks(name string, width int64, scheme string) {
	p.t.Helper()
	p.do(chromedp.EmulateViewport(width, 900))
	media := emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, media); err != nil {
		p.t.Fatal(err)
	}
	if wide := value[int64](p, "document.documentElement.scrollWidth"); wide > width {
		p.t.Errorf("at a width of %d pixels, the page is %d wide", width, wide)
	}
	if got, dark := value[string](p, "getComputedStyle(document.body).backgroundColor"), scheme == "dark"; dark != strings.HasPrefix(got, "rgb(18,") {
		p.t.Errorf("scheme %s has the background %s", scheme, got)
	}
	if folder := os.Getenv("SCREENSHOTS"); folder != "" {
		path := filepath.Join(folder, fmt.Sprintf("%s-%s-%d.png", name, scheme, width))
		if err := os.WriteFile(path, run(p, chromedp.FullScreenshot(100)), 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}

func TestThePageShowsTheWholePool(t *testing.T) {
	chromium(t)
	pool := startPool(t, "testdata/policies", 3)
	load(t, pool)
	p := open(t, pool[0])

	p.sees("#summary", "Figures of all 3 enforcers · 4 policies", "deny requests now")
	p.sees("#limits", "per-client", "shop/storefront · 10 per 1s for each client", "fullest client: 10 of 10", "of 80/s")
	p.sees("#trials", "per-session", "shop/checkout-trial", "%)")
	p.sees("#clients", "#2bd806c9") // alice
	p.sees("#enforcers", "enforcer-1\nserves this page", "enforcer-3", "all 2 others")
	if text := value[string](p, "document.body.innerText"); strings.Contains(text, "alice") {
		t.Error("the page shows the key of a client")
	}
	for _, width := range []int64{1280, 390} {
		p.looks("pool", width, "light")
		p.looks("pool", width, "dark")
	}

	// Callers choose the names of domains, which appear in warnings.
	const markup = `<img src="x" onerror="document.title='ran'">`
	ask(t.Context(), pool[1], url.PathEscape(markup), "/", "alice")
	p.sees("#problems", `<img src=`)
	if got := value[string](p, "document.title + document.images.length"); got != "Sluice0" {
		t.Errorf("markup in a domain has become a part of the page: %s", got)
	}
	if p.problems != nil {
		t.Errorf("the browser reports errors: %q", p.problems)
	}

	pool[2].Kill()
	p.sees("#problems", "The figures lack enforcer-3")
	p.sees("#enforcers", "does not answer", "nothing from enforcer-3")
	pool[0].Kill()
	p.sees("#status", "This enforcer does not answer. The figures are from ")
	p.looks("unreachable", 1280, "light")
	if err := pool[0].Restart(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the page works again", func() error {
		if text := value[string](p, "document.querySelector('#status').innerText"); text != "" {
			return fmt.Errorf("it says %q", text)
		}
		return nil
	})
}

func TestThePageWithoutPolicies(t *testing.T) {
	chromium(t)
	p := open(t, startPool(t, t.TempDir(), 1)[0])
	p.sees("#figures", "No policy is in force, so all requests are admitted.", "No trial.", "No requests of single clients")
	p.looks("empty", 1280, "light")

	// The keyboard reaches the link to the figures, and the button.
	focused := func() string { return value[string](p, "document.activeElement.textContent") }
	p.do(chromedp.KeyEvent(kb.Tab))
	if got := focused(); got != "Skip to the figures" {
		t.Errorf("the first element is %q", got)
	}
	p.do(chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
	if got := focused(); got != "Continue" {
		t.Errorf("after Enter, the button is %q, want Continue", got)
	}
}
