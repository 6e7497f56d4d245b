package console

import (
	"bytes"
	"encoding/json"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// perCustomer selects the plot of a limit that always admits and denies requests.
const perCustomer = "#limits .area[aria-label^='per-customer ']"

// checkPlots checks the plots of a console with a history of 15 minutes.
func checkPlots(t *testing.T, e *program.Enforcer) {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: e.Admin})
	proxy.ModifyResponse = inventHistory
	server := httptest.NewServer(proxy)
	defer server.Close()
	p := open(t, server.URL+"/")
	defer p.close()
	p.sees("#figures", "−15 min", "now", "data missing", "acme")
	p.points(perCustomer, 0.04, "Denied: unknown\nAdmitted: at least ")
	p.points("#trials .area", 0.5, "Would deny: ")
	value[bool](p, "document.querySelector('#trials .area').focus(), true")
	p.do(chromedp.KeyEvent(kb.Home))
	p.sees("#trials .tip", "An enforcer's data is missing")
	value[bool](p, "document.activeElement.blur(), true")
	p.point("h1", 0)
	p.looksEverywhere("pool")
	p.picture("console", 1100)
	p.isClean()
}

// inventHistory replaces the history in an enforcer's figures, because a test cannot wait 15 minutes. The plots
// begin with an enforcer missing, and end near the real rates.
func inventHistory(resp *http.Response) error {
	if resp.Request.URL.Path != "/v1/figures" {
		return nil
	}
	var figures map[string]any
	if err := json.NewDecoder(resp.Body).Decode(&figures); err != nil {
		return err
	}
	_ = resp.Body.Close()
	history := figures["history"].(map[string]any)
	steps := len(history["coverage"].([]any))
	history["coverage"] = slices.Concat(slices.Repeat([]string{"some"}, 5), slices.Repeat([]string{"all"}, steps-5))
	for n, l := range figures["limits"].([]any) {
		l := l.(map[string]any)
		noise := rand.New(rand.NewPCG(1, uint64(n)))
		admitted := make([]float64, steps)
		limited := make([]float64, steps)
		for i := range steps {
			surge := 1 / (1 + math.Exp(float64(58-i)/1.5)) // a client begins to send too much
			admitted[i] = max(1, l["admittedPerSecond"].(float64)) * (0.62 + 0.3*surge + 0.05*math.Sin(float64(i+9*n)/6) + 0.1*noise.Float64())
			limited[i] = l["limitedPerSecond"].(float64) * max(0, surge*(0.9+0.3*noise.Float64())-0.05)
		}
		kind := "denied"
		if l["shadow"] == true {
			kind = "wouldDeny"
		}
		l["plot"] = map[string]any{"admitted": admitted, kind: limited}
	}
	text, err := json.Marshal(figures)
	resp.Body = io.NopCloser(bytes.NewReader(text))
	resp.ContentLength = -1
	resp.Header.Del("Content-Length")
	return err
}
