package suggest

import (
	"fmt"
	"slices"

	"github.com/sluice-dev/sluice/internal/replay"
)

// A percentile spares attackers as soon as they are more than a hundredth of the clients. So clients that are far busier than
// every browser are set aside first, and Options.Untouched applies to the rest.

// HeavyScripts is the kind of the warning about such clients.
const HeavyScripts = "HeavyScripts"

const (
	// heavyFactor is how many times the busiest browser's hour a heavy client exceeds.
	heavyFactor = 10

	// A heavy client also exceeds these requests in an hour, because the only browsers of an API may be scanners. A condition may
	// select logins, of which few are too many.
	minHeavy, minHeavyWithCondition = 1000, 20

	// minToCompare is the number of browsers from which they show what is ordinary, however many the heavy clients are.
	minToCompare = 10
)

// heavyClients describes the clients that are far busier than every browser.
type heavyClients struct {
	count       int
	browserPeak int64 // in an hour
	spared      bool  // they count like all others
}

// setAsideHeavy returns the clients that the limits are fitted to. Call it after classify.
func setAsideHeavy(clients []*client, o *Options) (ordinary []*client, heavy heavyClients) {
	browsers := 0
	for _, c := range clients {
		if c.kind == Browser {
			browsers++
			heavy.browserPeak = max(heavy.browserPeak, c.peaks[hour])
		}
	}
	if browsers == 0 || o.SpareScripts {
		return clients, heavy
	}
	most := o.heavyAbove(heavy.browserPeak)
	ordinary = slices.DeleteFunc(slices.Clone(clients), func(c *client) bool { return c.peaks[hour] > most })
	heavy.count = len(clients) - len(ordinary)
	heavy.spared = o.Untouched == 100 || browsers < min(minToCompare, heavy.count)
	if heavy.spared {
		return clients, heavy
	}
	return ordinary, heavy
}

// warnings asks the user to look at the heavy clients, because a log cannot tell attackers from the customers of an API.
func (h heavyClients) warnings(clients int, untouched float64) []replay.Warning {
	if h.count <= mayDeny(clients, untouched) { // the percentile would not spare them either
		return nil
	}
	advice := "The limits leave no room for them. If they are customers, add --spare-scripts, or give them an override."
	if h.spared {
		advice = "The limits leave room for them. If they are attackers, lower --untouched."
	}
	return []replay.Warning{{Kind: HeavyScripts, Message: fmt.Sprintf(
		"%d of %d clients sent over %d times as many requests in an hour as the busiest browser, which sent %d. %s",
		h.count, clients, heavyFactor, h.browserPeak, advice)}}
}

// heavyAbove returns the requests in an hour above which a client is far busier than one with the given peak.
func (o *Options) heavyAbove(peak int64) int64 {
	if len(o.When) > 0 {
		return max(minHeavyWithCondition, heavyFactor*peak)
	}
	return max(minHeavy, heavyFactor*peak)
}

// busyBrowsers warns if browsers far above the typical one decide the limits. Nothing in the log tells them from scripts.
func busyBrowsers(clients []*client, o *Options) []replay.Warning {
	var peaks []int64
	for _, c := range clients {
		if c.kind == Browser {
			peaks = append(peaks, c.peaks[hour])
		}
	}
	if len(peaks) < minToCompare || o.Headroom == 0 {
		return nil
	}
	slices.Sort(peaks)
	typical := peaks[len(peaks)/2]
	most := o.heavyAbove(typical)
	ordinary, _ := slices.BinarySearch(peaks, most+1)
	if ordinary == len(peaks) {
		return nil
	}
	return []replay.Warning{{Kind: HeavyScripts, Message: fmt.Sprintf(
		"%d browsers sent over %d requests in an hour, and the typical one %d. The limits leave room for them. "+
			"If they are attackers, add --headroom 0 and lower --untouched.", len(peaks)-ordinary, most, typical)}}
}
