// Package replay runs the requests of an access log through one engine in virtual time, and counts what each limit
// would deny.
package replay

import "time"

const (
	// MaxPoints is the highest number of points in a Series.
	MaxPoints = 360

	// DefaultTop is the default length of Limit.MostDenied.
	DefaultTop = 10
)

// Result is what the policies would have done with the requests of a log. It is also the output of -o json.
//
// Keys, file names and samples are text from the log. They have passed accesslog.Printable, but HTML must still escape them.
type Result struct {
	// Policies are the replayed policies, as NAMESPACE/NAME.
	Policies []string `json:"policies"`

	Log Log `json:"log"`

	// Requests is the number of all requests. Denied is how many of them at least one limit would deny, also in mode
	// Shadow. Enforced is how many of those a limit in mode Enforce would deny.
	Requests int64 `json:"requests"`
	Denied   int64 `json:"denied"`
	Enforced int64 `json:"enforced"`

	// Warnings say why the result may differ from what enforcers would do. Show them before the figures.
	Warnings []Warning `json:"warnings"`

	Limits []Limit `json:"limits"`

	// Start and StepSeconds are the time axis of every Series: point i covers StepSeconds from Start + i × StepSeconds.
	Start       time.Time `json:"start"`
	StepSeconds int64     `json:"stepSeconds"`

	// Series has Requests and Denied over time.
	Series Series `json:"series"`

	// KeysHidden means that each Client.Key is a placeholder, and that Log.Samples have no text.
	KeysHidden bool `json:"keysHidden"`
}

// Log describes the input.
type Log struct {
	Formats []string `json:"formats"`

	// First and Last are the times of the first and the last request, in UTC.
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`

	Lines      int64    `json:"lines"`
	Unreadable int64    `json:"unreadable"`
	Samples    []Sample `json:"samples,omitempty"` // a few of the unreadable lines
}

// Sample is an unreadable line.
type Sample struct {
	File   string `json:"file"`
	Line   int    `json:"line"`
	Reason string `json:"reason"`
	Text   string `json:"text,omitempty"`
}

// Warning is one reason to doubt a result.
type Warning struct {
	// Kind is a constant for programs, such as MissingValue.
	Kind string `json:"kind"`

	// Limit is the Limit.Name of the limit concerned, or empty.
	Limit string `json:"limit,omitempty"`

	// Message is one or more complete sentences. It names the limit.
	Message string `json:"message"`

	// Inconclusive means that the number of denials says too little to pass or fail a check.
	Inconclusive bool `json:"inconclusive,omitempty"`
}

// Limit is the result of one limit.
type Limit struct {
	// Name is POLICY/LIMIT, or NAMESPACE/POLICY/LIMIT if the policies are in several namespaces.
	Name string `json:"name"`

	// Rate describes the limit, such as "100 per 1m, burst 20".
	Rate string `json:"rate"`

	// Key has the expressions of the limit's key. Without any, all requests share one counter.
	Key []string `json:"key"`

	Shadow bool `json:"shadow"`

	// Skipped says why the limit was not replayed. If it is set, all figures are zero and Series is empty.
	Skipped string `json:"skipped,omitempty"`

	// Requests is the number of requests to which the limit applies. Denied is how many of them it would deny.
	Requests int64 `json:"requests"`
	Denied   int64 `json:"denied"`

	// Clients is the number of different keys. DeniedClients is how many of them would be denied at least once.
	// ClientsCapped means that there were too many to keep, so both are lower bounds.
	Clients       int64 `json:"clients"`
	DeniedClients int64 `json:"deniedClients"`
	ClientsCapped bool  `json:"clientsCapped,omitempty"`

	// MostDenied are the clients with the most denials, in descending order.
	MostDenied []Client `json:"mostDenied"`

	Series Series `json:"series"`
}

// Client is the result of one key of a limit.
type Client struct {
	// Key has one value for each expression of Limit.Key. A value may be empty. See ShownKey.
	Key []string `json:"key"`

	Requests int64 `json:"requests"`
	Denied   int64 `json:"denied"`

	FirstDenied time.Time `json:"firstDenied"`
	LastDenied  time.Time `json:"lastDenied"`
}

// Series has counts for each step of time. Both slices have the same length in all series of a Result, from 1 to MaxPoints.
// Requests includes Denied.
type Series struct {
	Requests []int64 `json:"requests"`
	Denied   []int64 `json:"denied"`
}
