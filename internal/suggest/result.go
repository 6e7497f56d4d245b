package suggest

import (
	"encoding/json"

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

	// DeniedClients is how many clients the policy denies at least once. RequestsOfDenied counts all their requests.
	DeniedClients    int   `json:"deniedClients"`
	RequestsOfDenied int64 `json:"requestsOfDeniedClients"`

	// Periods are the second, the minute and the hour.
	Periods []Period `json:"periods"`

	// Busiest are the clients with the most requests, and Denied those among the denied clients.
	Busiest []Client `json:"busiest"`
	Denied  []Client `json:"denied"`

	// KeysHidden means that each Client.Key is a placeholder, and that Log.Samples have no text.
	KeysHidden bool `json:"keysHidden"`

	// Policy is the RateLimitPolicy. YAML is the same with comments.
	Policy json.RawMessage `json:"policy"`
	YAML   string          `json:"-"`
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

	// Limit is the suggested number of requests. If it is 0, Omitted says why the policy has no limit for the period.
	Limit   int64  `json:"limit,omitempty"`
	Omitted string `json:"omitted,omitempty"`
}

// Bucket is the number of clients whose peak is at most UpTo, and above the UpTo of the previous Bucket.
type Bucket struct {
	UpTo    int64 `json:"upTo"`
	Clients int   `json:"clients"`
}

// Client is one key.
type Client struct {
	// Key has a value for each expression. See replay.ShownKey.
	Key []string `json:"key"`

	Requests int64 `json:"requests"`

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
