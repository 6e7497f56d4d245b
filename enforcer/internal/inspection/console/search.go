package console

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// A search has two steps. Each enforcer names the clients that it knows for the text. The one that serves the page then checks
// what they have left.

const (
	maxFound = 50 // clients

	// The text of a search may have so many bytes and words. That fits a usual token.
	maxSearch, maxWords = 4 << 10, 16
)

// Found is the result of a search for clients.
type Found struct {
	Clients []inspect.RecentClient `json:"clients"` // those that are shut out first
	IsCut   bool                   `json:"cut,omitempty"`
	Lacks   []string               `json:"lacks,omitempty"` // the enforcers that have not searched
}

// searchQuestion asks an enforcer for its clients. The answer has the same ID.
type searchQuestion struct {
	ID   uint64 `json:"id"`
	Text string `json:"text"`
}

type searchAnswer struct {
	ID    uint64          `json:"id"`
	Found *inspect.Recent `json:"found"`

	from string
}

// searchOf returns the text for which a request searches, or "".
func searchOf(r *http.Request) (string, error) {
	text, err := url.PathUnescape(r.Header.Get(inspect.SearchHeader))
	if err != nil || len(text) > maxSearch || len(inspect.SearchWords(text)) > maxWords {
		return "", fmt.Errorf("header %s: send a percent-encoded text of at most %d bytes and %d words", inspect.SearchHeader, maxSearch, maxWords)
	}
	return text, nil
}

// search finds the clients for a text. The first share is this enforcer's.
func (c *Console) search(ctx context.Context, text string, shares []Share, enforcers []Enforcer) *Found {
	answers := c.askToSearch(ctx, text, shares)
	found := &Found{}
	var all []*inspect.Recent
	for _, e := range enforcers {
		if answers[e.Node] == nil {
			found.Lacks = append(found.Lacks, e.Node)
		}
		all = append(all, answers[e.Node])
	}
	joined := inspect.JoinRecent(all...)
	clients := visible(joined.Clients, c.opts.Document())
	slices.SortStableFunc(clients, byRelevance)
	found.IsCut = joined.IsCut || len(clients) > maxFound
	clients = clients[:min(len(clients), maxFound)]
	c.opts.Check(clients)
	found.Clients = slices.DeleteFunc(clients, isUnknown)
	slices.SortStableFunc(found.Clients, byRelevance)
	for i := range found.Clients {
		found.Clients[i].Handle = ""
	}
	return found
}

// askToSearch returns the clients that the enforcers of the shares have found in time, by enforcer.
func (c *Console) askToSearch(ctx context.Context, text string, shares []Share) map[string]*inspect.Recent {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	q := &searchQuestion{ID: rand.Uint64(), Text: text}
	arrived := make(chan *searchAnswer, len(shares))
	c.searches.Store(q.ID, arrived)
	defer c.searches.Delete(q.ID)
	own := shares[0].Node
	waiting := map[string]bool{}
	for i := 1; i < len(shares); i++ {
		waiting[shares[i].Node] = true
		go func() {
			defer panics.Recover()
			_ = c.opts.Send(shares[i].Node, encode(&message{From: own, Search: q})) // the result names the enforcers that it lacks
		}()
	}
	answers := map[string]*inspect.Recent{own: c.opts.Find(text, maxFound)}
	for len(waiting) > 0 && ctx.Err() == nil {
		select {
		case a := <-arrived:
			delete(waiting, a.from)
			answers[a.from] = a.Found
		case <-ctx.Done():
		}
	}
	return answers
}

// keepFound passes an answer to the search that waits for it.
func (c *Console) keepFound(node string, a *searchAnswer) {
	a.from = node
	if arrived, waits := c.searches.Load(a.ID); waits {
		select {
		case arrived.(chan *searchAnswer) <- a:
		default:
		}
	}
}

// visible returns the clients that may be shown under a document. Another enforcer may still have a limit with keyVisibility:
// Plain, and may have found a client by a part of its key.
func visible(clients []inspect.RecentClient, d *policy.Document) []inspect.RecentClient {
	plain := PlainLimits(d)
	return slices.DeleteFunc(clients, func(c inspect.RecentClient) bool { return c.PlainKey != nil && !plain[c.Name] })
}

// isUnknown reports whether nothing suggests that a typed value is a client of the limit.
func isUnknown(c inspect.RecentClient) bool {
	hasUsage := c.Used > 0 || c.Credits > 0 || !c.LastDenied.IsZero() || !c.WouldBanUntil.IsZero()
	return c.IsTyped && !hasUsage && !c.IsShutOut() && !c.Unchecked
}

func byRelevance(a, b inspect.RecentClient) int {
	place := func(c *inspect.RecentClient) (n int) {
		if !c.IsTyped {
			n += 2
		}
		if !c.IsShutOut() {
			n++
		}
		return n
	}
	return cmp.Compare(place(&a), place(&b))
}

// matches reports whether a limit has all words of a search. The page has the same rule.
func (l *Limit) matches(words []string) bool {
	text := strings.ToLower(fmt.Sprintf("%s %s %s", l.Name, l.Domain, strings.Join(l.Targets, " ")))
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, strings.ToLower(word)) })
}
