package suggest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/replay"
)

// Result is a policy, and the figures behind it. It is also the output of -o json.
type Result struct {
	Log replay.Log `json:"log"`

	// Warnings say why the limits may not suit other traffic, and which period is missing.
	Warnings []replay.Warning `json:"warnings"`

	// Requests is the number of requests to which the policy applies, and Clients that of their different keys.
	Requests int64 `json:"requests"`
	Clients  int   `json:"clients"`

	// Kinds has the number of clients of each kind, and BrowserRequests counts the requests of browsers.
	Kinds           map[Kind]int `json:"kinds"`
	BrowserRequests int64        `json:"browserRequests"`

	// Assumptions say which clients decided the limits, and what the log could not tell.
	Assumptions []string `json:"assumptions"`

	// Candidates are three sets of limits, from the tightest. The policy has the chosen one.
	Candidates []Candidate `json:"candidates"`

	// Hint is nil unless most denied requests are for static files.
	Hint *Hint `json:"hint,omitempty"`

	// DeniedClients is how many clients the policy denies at least once. RequestsOfDenied counts all their requests.
	DeniedClients    int   `json:"deniedClients"`
	RequestsOfDenied int64 `json:"requestsOfDeniedClients"`

	// Periods are the second, the minute and the hour.
	Periods []Period `json:"periods"`

	// Busiest are the clients with the most requests, and Denied those among the denied clients.
	Busiest []Client `json:"busiest"`
	Denied  []Client `json:"denied"`

	// KeysHidden means that each Client.Key is a placeholder, that no Client has an Agent or Path, and that Log.Samples
	// have no text.
	KeysHidden bool `json:"keysHidden"`

	// Policy is the RateLimitPolicy. YAML is the same with comments.
	Policy json.RawMessage `json:"policy"`
	YAML   string          `json:"-"`
}

// KindsText lists the kinds of the clients, such as "90 browsers, 1 crawler".
func (r *Result) KindsText() string {
	var parts []string
	for _, kind := range []Kind{Browser, Suspect, Crawler, Script, Unknown} {
		if n := r.Kinds[kind]; n == 1 || n > 1 && kind == Unknown {
			parts = append(parts, fmt.Sprintf("%d %s", n, kind))
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %ss", n, kind))
		}
	}
	return strings.Join(parts, ", ")
}

// Chosen returns the candidate that the policy has.
func (r *Result) Chosen() *Candidate {
	return &r.Candidates[slices.IndexFunc(r.Candidates, func(c Candidate) bool { return c.Chosen })]
}

// Candidate is a set of limits, and what it would deny in mode Enforce.
type Candidate struct {
	Headroom float64 `json:"headroom"`
	Chosen   bool    `json:"chosen"`

	// Limits are in the order of Result.Periods. 0 means no limit.
	Limits []int64 `json:"limits"`

	Browsers Denials `json:"deniedBrowsers"`
	Others   Denials `json:"deniedOthers"`

	// Static is the number of denied requests for static files.
	Static int64 `json:"deniedStatic"`
}

func (c *Candidate) of(kind Kind) *Denials {
	if kind == Browser {
		return &c.Browsers
	}
	return &c.Others
}

// Denials counts denied requests, and the clients that sent them.
type Denials struct {
	Clients  int   `json:"clients"`
	Requests int64 `json:"requests"`
}

// Hint proposes a further condition. Message leads up to the flag --when, whose value is When.
type Hint struct {
	Message string `json:"message"`
	When    string `json:"when"`
}

// Period is the distribution of the clients' peaks. A peak is the highest number of requests of a client in one second,
// minute or hour of the clock.
type Period struct {
	Name string `json:"name"`

	Median int64 `json:"median"`
	P90    int64 `json:"p90"`
	P99    int64 `json:"p99"`
	Max    int64 `json:"max"`

	Histogram []Bucket `json:"histogram"`

	// Steps are a finer histogram for plots. Each limit of a candidate is the UpTo of a step.
	Steps []Step `json:"-"`

	// Base is the peak that the headroom multiplies.
	Base int64 `json:"base"`

	// Limit is the suggested number of requests. If it is 0, Omitted says why the policy has no limit for the period.
	Limit   int64  `json:"limit,omitempty"`
	Omitted string `json:"omitted,omitempty"`
}

// Bucket is the number of clients whose peak is at most UpTo, and above the UpTo of the previous Bucket.
type Bucket struct {
	UpTo    int64 `json:"upTo"`
	Clients int   `json:"clients"`
}

// Step is a Bucket that counts browsers apart from other clients.
type Step struct {
	UpTo     int64 `json:"upTo"`
	Browsers int   `json:"browsers"`
	Others   int   `json:"others"`
}

// Client is one key.
type Client struct {
	// Key has a value for each expression. See replay.ShownKey.
	Key []string `json:"key"`

	Kind Kind `json:"kind"`

	// Agent and Path are the client's most frequent ones, in the same form as a value of Key.
	Agent string `json:"agent,omitempty"`
	Path  string `json:"path,omitempty"`

	// Denied is how many of its Requests the policy denies.
	Requests int64 `json:"requests"`
	Denied   int64 `json:"denied"`

	// Peaks are in the order of Result.Periods. Exceeds names the periods in which the peak is above the limit.
	Peaks   []int64  `json:"peaks"`
	Exceeds []string `json:"exceeds"`
}

func (r *Result) hideKeys() {
	r.KeysHidden = true
	hider := replay.Hider{}
	for _, clients := range [][]Client{r.Busiest, r.Denied} {
		for i := range clients {
			clients[i].Key = hider.Hide(clients[i].Key)
		}
	}
}
