package console

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// markup is text that must stay text.
const markup = `"></script><img src="x" onerror="document.title='ran'">`

// page is a page in the browser.
type page struct {
	t     *testing.T
	ctx   context.Context
	close func() // ends the browser before the test ends

	mu       sync.Mutex
	problems []string // errors in the console of the browser, and requests to other addresses
}

// open starts the browser with a page. It may request only addresses that begin with its own.
func open(t *testing.T, address string, more ...chromedp.ExecAllocatorOption) *page {
	t.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(chromium(t)), chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true))
	options = append(options, more...)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // Chromium does not start as root otherwise
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	p := &page{t: t, ctx: ctx, close: cancel}
	err := chromedp.Listen(ctx, func(event any) {
		p.mu.Lock()
		defer p.mu.Unlock()
		switch event := event.(type) {
		case *log.EventEntryAdded: // also violations of the Content-Security-Policy
			p.problems = append(p.problems, event.Entry.Text)
		case *network.EventRequestWillBeSent:
			if to := event.Request.URL; !strings.HasPrefix(to, address) && to != "data:," {
				p.problems = append(p.problems, "a request to "+to)
			}
		case *runtime.EventExceptionThrown:
			p.problems = append(p.problems, event.ExceptionDetails.Text)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	p.do(chromedp.EmulateViewport(1280, 900), chromedp.Navigate(address))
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
	wait.For(p.t, selector, func() error {
		got := p.text(selector)
		for _, want := range texts {
			if !strings.Contains(got, want) {
				return fmt.Errorf("%q is missing in:\n%s", want, got)
			}
		}
		return nil
	})
}

// isClean checks that the page has made no error and no foreign request, and that markup has stayed text.
func (p *page) isClean() {
	p.t.Helper()
	if value[bool](p, "document.title === 'ran' || document.images.length > 0") {
		p.t.Error("markup has become a part of the page")
	}
	if err := p.err(); err != nil {
		p.t.Error(err)
	}
}

// err returns the problems of the page so far.
func (p *page) err() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.problems != nil {
		return fmt.Errorf("the browser reports: %q", p.problems)
	}
	return nil
}

// point moves the pointer to a part of the width of a plot, and returns the text that appears.
func (p *page) point(selector string, part float64) string {
	p.t.Helper()
	at := value[[]float64](p, fmt.Sprintf(`{
		const area = document.querySelector(%q);
		area.scrollIntoView({block: "nearest"});
		const box = area.getBoundingClientRect();
		[Math.min(box.left + %v * box.width, box.right - 1), box.top + box.height / 2];
	}`, selector, part))
	if _, err := chromedp.Call(p.ctx, input.DispatchMouseEvent, input.DispatchMouseEventParams{Type: "mouseMoved", X: at[0], Y: at[1]}); err != nil {
		p.t.Fatal(err)
	}
	return value[string](p, fmt.Sprintf("document.querySelector(%q).querySelector('.tip:not([hidden])')?.textContent ?? ''", selector))
}

// points waits until a plot shows a text under the pointer.
func (p *page) points(selector string, part float64, want string) {
	p.t.Helper()
	wait.For(p.t, selector, func() error {
		if got := p.point(selector, part); !strings.Contains(got, want) {
			return fmt.Errorf("the plot says %q, want %q", got, want)
		}
		return nil
	})
}

// picture writes the top of the page for the manual, if there is a folder for screenshots.
func (p *page) picture(name string, height int64) {
	p.t.Helper()
	if folder := os.Getenv("SCREENSHOTS"); folder != "" {
		p.do(chromedp.EmulateViewport(1200, height))
		value[bool](p, "scrollTo(0, 0), true")
		if err := os.WriteFile(filepath.Join(folder, name+".png"), run(p, chromedp.CaptureScreenshot()), 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}

// looksEverywhere checks the page on a desktop and a phone, in both colour schemes. It ends in light on the desktop.
func (p *page) looksEverywhere(name string) {
	p.t.Helper()
	for _, width := range []int64{390, 1280} {
		p.looks(name, width, "dark")
		p.looks(name, width, "light")
	}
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
	got := value[string](p, "getComputedStyle(document.body).backgroundColor")
	dark := scheme == "dark"
	if dark != strings.HasPrefix(got, "rgb(18,") {
		p.t.Errorf("scheme %s has the background %s", scheme, got)
	}
	if folder := os.Getenv("SCREENSHOTS"); folder != "" {
		path := filepath.Join(folder, fmt.Sprintf("%s-%s-%d.png", name, scheme, width))
		if err := os.WriteFile(path, run(p, chromedp.FullScreenshot(100)), 0o644); err != nil {
			p.t.Fatal(err)
		}
	}
}
