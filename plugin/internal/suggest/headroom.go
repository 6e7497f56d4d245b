package suggest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// DefaultHeadroom is the usual value of Options.Headroom.
const DefaultHeadroom = 2

// maxHeadroom catches a percentage that was meant as a factor.
const maxHeadroom = 20

// assumedVisitor has the peaks of someone who loads a page of 50 requests in a second, two such pages in a minute, and
// five in an hour. The log of a small site cannot supply these figures: on a quiet day, no visitor loads a whole page.
var assumedVisitor = counts{50, 100, 250}

// baseline is what the limits of all candidates derive from.
type baseline struct {
	covered  int    // number of periods that get a limit
	tightest counts // the lowest limits that keep the promise of Options.Untouched
	browsers counts // the highest peaks of browsers
	base     counts // the highest peaks of the clients that get headroom
	assumed  bool   // assumedVisitor raised the base
}

// newBaseline gives headroom to all browsers, and to the scripts that the tightest limits spare, because those may be
// customers. Crawlers get headroom only in a log without browsers, and suspects never do.
func newBaseline(clients []*client, tightest counts, covered int) baseline {
	b := baseline{covered: covered, tightest: tightest}
	hasBrowsers := slices.ContainsFunc(clients, func(c *client) bool { return c.kind == Browser })
	for _, c := range clients {
		switch {
		case c.kind == Browser:
			b.browsers.raise(c.peaks)
			b.base.raise(c.peaks)
		case c.kind == Suspect, c.kind == Crawler && hasBrowsers:
		case !c.exceeds(tightest):
			b.base.raise(c.peaks)
		}
	}
	return b
}

// isSmallSite reports whether a log has browsers, but too few users to show how busy the next visitor is. Scripts count,
// because a busy API needs no assumption. Clients with a few requests and no static files do not: hundreds of scanners
// with a browser's agent probe even a site without visitors.
func isSmallSite(clients []*client) bool {
	hasBrowsers := false
	users := 0
	for _, c := range clients {
		hasBrowsers = hasBrowsers || c.kind == Browser
		if c.kind != Crawler && c.kind != Suspect && (c.loadsFiles() || c.requests >= minToJudge) {
			users++
		}
	}
	return hasBrowsers && users < minBrowsers
}

// assumeVisitor counts assumedVisitor among the browsers. Denying a real visitor is worse than admitting a slow scraper.
func (b *baseline) assumeVisitor() {
	measured := b.base
	b.browsers.raise(assumedVisitor)
	b.base.raise(assumedVisitor)
	b.assumed = b.base != measured
}

// limits returns the limits with some headroom. A period has none if it is not covered, or if others imply its limit.
func (b *baseline) limits(headroom float64) (limits counts) {
	for i := range b.covered {
		limits[i] = max(b.tightest[i], times(headroom, b.base[i]))
	}
	for i := range b.covered {
		if isImplied(limits, i) {
			limits[i] = 0
		}
	}
	return limits
}

// times returns the lowest round number that is at least a multiple of a peak.
func times(headroom float64, peak int64) int64 {
	return roundUp(int64(math.Ceil(headroom * float64(peak))))
}

// candidates returns the tightest limits, the chosen ones, and more generous ones, in that order. Without headroom, the
// first are the chosen ones.
func (b *baseline) candidates(chosen float64) []Candidate {
	middle := cmp.Or(chosen, DefaultHeadroom)
	var all []Candidate
	for _, headroom := range []float64{0, middle, 2 * middle} {
		limits := b.limits(headroom)
		all = append(all, Candidate{Headroom: headroom, Chosen: headroom == chosen, Limits: limits[:]})
	}
	return all
}

// assumptions says in sentences which clients decided the limits, and what the log could not tell.
func (m *measurement) assumptions(r *Result, b *baseline, byPaths bool) (all []string) {
	add := func(format string, args ...any) { all = append(all, fmt.Sprintf(format, args...)) }
	browsers := r.Kinds[Browser]
	o := m.options
	if !m.observer.sawAgent {
		add("The log has no User-Agents, so a client counts as a browser if it loads static files.")
	} else if browsers > 0 && !byPaths {
		add("Few of the counted requests of browsers are for static files, so a slow scraper with a browser's agent counts as a browser.")
	}
	if r.Kinds[Suspect] > 0 {
		add("A suspect looks like a browser, but loads almost no static files, or is far busier than the others. It may be a scraper or a shared address.")
	}
	if browsers == 0 {
		add("No client is a browser, as with an API.")
		add("The headroom multiplies the base: the highest peak of a client that --untouched %v%% spares.", o.Untouched)
		return all
	}
	add("The headroom multiplies the base: the highest peak of a browser, or of a script that --untouched spares.")
	if b.assumed {
		add("The log has few visitors, so the base is at least that of an assumed visitor: %d requests per second, %d per minute and %d per hour. "+
			"--headroom 0 assumes none.", assumedVisitor[0], assumedVisitor[1], assumedVisitor[2])
	}
	var raised []string
	for i, p := range r.Periods {
		if o.Headroom > 0 && p.Limit > times(o.Headroom, b.browsers[i]) {
			raised = append(raised, p.Name)
		}
	}
	if raised != nil {
		add("Browsers need less per %s, but --untouched %v%% spares busier clients. Lower it to deny them.", strings.Join(raised, " and per "), o.Untouched)
	}
	return all
}

// staticHint returns a proposal if the chosen limits, or else the tightest, deny mostly requests for static files.
func staticHint(r *Result) *Hint {
	for _, c := range []*Candidate{r.Chosen(), &r.Candidates[0]} {
		if denied := c.Browsers.Requests + c.Others.Requests; 2*c.Static > denied {
			return &Hint{When: withoutStatic(), Message: fmt.Sprintf(
				"With headroom %v, %d of %d denied requests are for static files. To leave such files unlimited, add", c.Headroom, c.Static, denied)}
		}
	}
	return nil
}
