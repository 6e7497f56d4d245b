package suggest

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/request"
)

// Kind is a guess at what a client is, from its User-Agents and paths.
type Kind string

// The kinds of clients.
const (
	Browser Kind = "browser"
	Suspect Kind = "suspect" // looks like a browser at first, but does not behave like the other browsers
	Crawler Kind = "crawler" // has the agent of a crawler, or reads robots.txt and no static files
	Script  Kind = "script"  // has any other agent, or none: also an app or the client of an API
	Unknown Kind = "unknown" // the log has no agents, and the paths don't tell
)

// staticExtensions are those of the files that a browser loads with a page.
var staticExtensions = strings.Fields("css js mjs png jpg jpeg gif webp avif svg ico woff woff2 ttf")

// crawlerWords occur in the agents of crawlers, in lower case. Most crawlers give the address of a page about themselves.
var crawlerWords = []string{"bot/", "bot;", "bot)", "bot-", "crawl", "spider", "slurp", "http://", "https://"}

const (
	// maxAgents is the number of agents whose kinds are cached.
	maxAgents = 4096

	// maxTextBytes is how much of an agent or a path is kept. Clients choose both, and may make them long.
	maxTextBytes = 512

	// minToJudge is the number of requests from which a lack of static files means something. A returning visitor has
	// them in its cache.
	minToJudge = 10

	// hour is the index of that period.
	hour = len(periods) - 1

	// outlierFactor is how many times as busy as the 99th percentile of the browsers a browser may be, in one hour.
	outlierFactor = 5
)

// habits are what the requests of a client say about its kind.
type habits struct {
	asBrowser, asCrawler int64 // requests with such an agent
	static               int64 // requests for static files
	readRobots           bool
	address              uint64 // the hash of the latest one
}

// observer notes the habits of clients.
type observer struct {
	kinds    map[string]Kind // by agent
	sawAgent bool
}

func (o *observer) observe(h *habits, r *request.HTTP) {
	if agent := agentOf(r); agent != "" {
		o.sawAgent = true
		switch o.kindOf(agent) {
		case Browser:
			h.asBrowser++
		case Crawler:
			h.asCrawler++
		}
	}
	if isStatic(r.Path) {
		h.static++
	}
	h.readRobots = h.readRobots || r.Path == "/robots.txt"
}

// kindOf returns what an agent claims to be.
func (o *observer) kindOf(agent string) Kind {
	agent = agent[:min(len(agent), maxTextBytes)]
	if kind, ok := o.kinds[agent]; ok {
		return kind
	}
	kind := Script
	lower := strings.ToLower(agent)
	if slices.ContainsFunc(crawlerWords, func(word string) bool { return strings.Contains(lower, word) }) {
		kind = Crawler
	} else if (strings.HasPrefix(lower, "mozilla/") || strings.HasPrefix(lower, "opera/")) && !strings.Contains(lower, "headless") {
		kind = Browser
	}
	if o.kinds == nil || len(o.kinds) == maxAgents {
		o.kinds = map[string]Kind{}
	}
	o.kinds[strings.Clone(agent)] = kind
	return kind
}

func agentOf(r *request.HTTP) string { return request.Find(r.Headers, "user-agent") }

func isStatic(urlPath string) bool {
	extension := path.Ext(urlPath)
	return extension != "" && slices.Contains(staticExtensions, strings.ToLower(extension[1:]))
}

// withoutStatic returns the condition that selects the requests for which isStatic is false.
func withoutStatic() string {
	return `!request.path.matches("(?i)[.](` + strings.Join(staticExtensions, "|") + `)$")`
}

// loadsFiles reports whether at least 5 % of the client's requests are for static files.
func (c *client) loadsFiles() bool { return 20*c.static >= c.requests }

// apparentKind judges a client on its own. Several devices may share a key, so the majority of the requests decides.
func (c *client) apparentKind(hasAgents bool) Kind {
	switch {
	case 2*c.asCrawler > c.requests, c.readRobots && !c.loadsFiles():
		return Crawler
	case 2*c.asBrowser >= c.requests, !hasAgents && c.loadsFiles():
		return Browser
	case hasAgents:
		return Script
	}
	return Unknown
}

// classify sets the kind of each client. Any scraper can send the agent of a browser, so each apparent browser is
// compared with the others. The result is whether paths could tell them apart. They cannot if most browsers load no
// static files, as with a CDN or an API.
func classify(clients []*client, hasAgents, hasCondition bool) (byPaths bool) {
	var browsers []*client
	var judged, loading int
	for _, c := range clients {
		c.kind = c.apparentKind(hasAgents)
		if c.kind != Browser {
			continue
		}
		browsers = append(browsers, c)
		if c.requests >= minToJudge {
			judged++
			if c.loadsFiles() {
				loading++
			}
		}
	}
	byPaths = 2*loading > judged
	for _, c := range browsers {
		if byPaths && c.requests >= minToJudge && !c.loadsFiles() {
			c.kind = Suspect
		}
	}
	markDisguised(browsers, hasCondition)
	markOutliers(slices.DeleteFunc(browsers, func(c *client) bool { return c.kind != Browser }))
	return byPaths
}

// markDisguised makes suspects of a whole group that is far busier than all other browsers, unless it loads static
// files at a human pace. Such a group would hide from markOutliers, because it raises the percentile.
func markDisguised(browsers []*client, hasCondition bool) {
	floor := int64(heavyFactor * minToJudge)
	if hasCondition {
		floor = minHeavyWithCondition
	}
	slices.SortFunc(browsers, func(a, b *client) int { return cmp.Compare(a.peaks[hour], b.peaks[hour]) })
	aboveGap := false
	for i := minToCompare; i < len(browsers); i++ {
		c := browsers[i]
		aboveGap = aboveGap || c.peaks[hour] > max(floor, heavyFactor*browsers[i-1].peaks[hour])
		if aboveGap && (!c.loadsFiles() || c.peaks[hour] > minHeavy) {
			c.kind = Suspect
		}
	}
}

// markOutliers makes suspects of the browsers that are far busier than the rest, such as a scraper that renders pages.
// It compares hours, because real browsers differ most in their short bursts.
func markOutliers(browsers []*client) {
	if len(browsers) < minClients {
		return
	}
	peaks := make([]int64, len(browsers))
	for i, c := range browsers {
		peaks[i] = c.peaks[hour]
	}
	slices.Sort(peaks)
	usual := max(minToJudge, peaks[len(peaks)-1-max(2, len(peaks)/100)]) // in a small log, 1 % rounds to 0
	for _, c := range browsers {
		if c.peaks[hour] > outlierFactor*usual {
			c.kind = Suspect
		}
	}
}
