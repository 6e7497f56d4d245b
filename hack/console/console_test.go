package console

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/sluice-dev/sluice/internal/testkit/suite"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

func TestThePageShowsTheWholePool(t *testing.T) {
	suite.Only(t, suite.Console)
	pool := startPool(t, "testdata/policies", 3)
	load(t, pool)
	p := open(t, "http://"+pool[0].Admin+"/")

	p.sees("#summary", "Figures of all 3 enforcers · 4 policies")
	p.sees("#denying", "shop/storefront/per-customer")
	p.sees("#limits", "per-customer", "shop/storefront · 10 per 1s for each client", "fullest client: 10 of 10", "of 80 requests/s")
	p.sees("#trials", "stricter", "shop/checkout-trial", "%)")
	p.sees("#denied", "acme", fmt.Sprintf("'#%.8x'", sha256.Sum256([]byte("acme"))), "last denied at")
	p.sees("#clients", "acme", fmt.Sprintf("#%.4x", sha256.Sum256([]byte("secret-0"))))
	p.sees("#enforcers", "enforcer-1\nserves this page", "enforcer-3", "all 2 others")
	if text := value[string](p, "document.body.innerText"); strings.Contains(text, "secret-") {
		t.Error("the page shows a key of a limit with keyVisibility: Hash")
	}
	checkPlots(t, pool[0])

	// Callers choose the names of domains, which appear in warnings, and the names of clients.
	ask(t.Context(), pool[1], url.PathEscape(markup), "/", "acme")
	for range 150 {
		ask(t.Context(), pool[1], "storefront", "/"+url.PathEscape(markup), markup+"\u202e"+strings.Repeat("W", 200))
	}
	p.sees("#problems", `<img src=`)
	p.sees("#clients", markup+`\u{202e}WWW`)
	p.looks("hostile", 390, "light")

	// The first step of the plots ends within 20 seconds after the start of the pool.
	wait.For(t, "a value in the plot", func() error {
		if value[bool](p, fmt.Sprintf("document.querySelector(%q) === null", perCustomer)) {
			return errors.New("there is no plot")
		}
		if tip := p.point(perCustomer, 0.999); !regexp.MustCompile(`Admitted: [1-9]`).MatchString(tip) {
			return fmt.Errorf("it says %q", tip)
		}
		return nil
	})
	p.isClean()

	pool[2].Kill()
	p.sees("#problems", "The figures lack enforcer-3")
	p.sees("#enforcers", "does not answer", "nothing from enforcer-3")
	pool[0].Kill()
	p.sees("#status", "This enforcer does not answer. The figures are from ")
	p.looks("unreachable", 1280, "light")
	if err := pool[0].Restart(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the page to work again", func() error {
		if text := value[string](p, "document.querySelector('#status').innerText"); text != "" {
			return fmt.Errorf("it says %q", text)
		}
		return nil
	})
}

func TestThePageShowsQueues(t *testing.T) {
	suite.Only(t, suite.Console)
	pool := startPool(t, "testdata/queue", 3)
	p := open(t, "http://"+pool[0].Admin+"/")
	p.sees("#summary", "Figures of all 3 enforcers") // so all of them sample
	p.sees("#limits", "4 in flight, waits up to 60s")
	p.sees("#queues-section", "No slot is in use")

	reserve(t, pool[1], markup)
	p.sees("#queues", markup)
	for i := range 10 {
		reserve(t, pool[i%len(pool)], "acme")
	}
	row := regexp.MustCompile(`acme\s+capacity\s+shop/search\s+3\s+7\s+[1-9][\d,.]*\w? ms`)
	wait.For(t, "acme to have 3 slots and 7 waiting requests", func() error {
		if text := value[string](p, "document.querySelector('#queues').innerText"); !row.MatchString(text) {
			return fmt.Errorf("the table says %q", text)
		}
		return nil
	})
	p.sees("#limits", "4 of 4")
	p.looksEverywhere("queues")
	p.isClean()
}

func TestThePageWithoutPolicies(t *testing.T) {
	suite.Only(t, suite.Console)
	p := open(t, "http://"+startPool(t, t.TempDir(), 1)[0].Admin+"/")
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
