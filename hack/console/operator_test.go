package console

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// zone matches the end of a time on the page.
const zone = `\d\d:\d\d:\d\d (UTC|GMT[-+\d:]*|[A-Z]+T)`

// operator has a pool whose policies it can edit, and the page of the pool's first enforcer.
type operator struct {
	*page
	pool program.Pool
	file string
}

// policyOf returns a policy for the domain with its name. Its limits count each customer.
func policyOf(name string, limits ...string) string {
	text := fmt.Sprintf("---\napiVersion: sluice.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: %s, namespace: shop}\nspec:\n  domain: %[1]s\n  limits:\n", name)
	for _, l := range limits {
		text += `  - {key: ["request.headers['x-customer']"], ` + l + "}\n"
	}
	return text
}

func newOperator(t *testing.T, size int, policies string) *operator {
	t.Helper()
	o := &operator{page: &page{t: t}, file: filepath.Join(t.TempDir(), "policies.yaml")}
	o.apply(policies)
	o.pool = startPool(t, o.file, size)
	o.page = open(t, "http://"+o.pool[0].Admin+"/")
	o.sees("#summary", "Figures of")
	return o
}

func (o *operator) apply(policies string) {
	o.t.Helper()
	if err := os.WriteFile(o.file+".new", []byte(policies), 0o600); err != nil {
		o.t.Fatal(err)
	}
	if err := os.Rename(o.file+".new", o.file); err != nil {
		o.t.Fatal(err)
	}
}

// send sends some requests of a customer, to each enforcer in turn.
func (o *operator) send(domain, customer string, n int) {
	for i := range n {
		ask(o.t.Context(), o.pool[i%len(o.pool)], domain, "/", customer)
	}
}

func (o *operator) restart(i int) {
	o.t.Helper()
	o.pool[i].Kill()
	if err := o.pool[i].Restart(); err != nil {
		o.t.Fatal(err)
	}
}

// search types a text into the search, instead of the one that it has.
func (p *page) search(text string) {
	p.t.Helper()
	value[bool](p, "document.querySelector('#filter').focus(), document.querySelector('#filter').select(), true")
	p.do(chromedp.KeyEvent(text))
}

// matches waits until the text of an element matches a pattern.
func (p *page) matches(selector, pattern string) {
	p.t.Helper()
	wait.For(p.t, selector, func() error {
		if got := p.text(selector); !regexp.MustCompile(pattern).MatchString(got) {
			return fmt.Errorf("%q does not match:\n%s", pattern, got)
		}
		return nil
	})
}

// lacks checks that an element shows none of some texts now.
func (p *page) lacks(selector string, texts ...string) {
	p.t.Helper()
	got := p.text(selector)
	for _, text := range texts {
		if strings.Contains(got, text) {
			p.t.Errorf("%s shows %q:\n%s", selector, text, got)
		}
	}
}

func (p *page) text(selector string) string {
	p.t.Helper()
	return value[string](p, fmt.Sprintf("document.querySelector(%q).innerText", selector))
}
