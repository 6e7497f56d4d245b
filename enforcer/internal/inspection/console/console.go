// Package console serves the console of an enforcer: a page with the figures of its whole pool.
//
// Each enforcer knows only its own requests. So the one that serves the page asks the others for
// their Shares, and adds them up. The questions use the port for gossip. Enforcers always reach
// each other there, and messages are encrypted, while their admin ports may be closed.
//
// For the plots, each enforcer records its own last 15 minutes all the time. The one that serves the
// page collects them once in each step of a plot.
package console

import (
	"context"
	"embed"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
	"github.com/sluice-dev/sluice/internal/format/plot"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

const (
	// answerTimeout is how long the page waits for the other enforcers.
	answerTimeout = 500 * time.Millisecond

	// shareLife is how long an answer counts. So a late answer does not make figures jump.
	shareLife = 5 * time.Second

	// shareReuse is how long an enforcer repeats its own Share. It bounds the work for many
	// pages.
	shareReuse = 500 * time.Millisecond
)

// Options configure a Console. All fields but Recent are required.
type Options struct {
	// State describes this enforcer, with all its policies.
	State func() report.State

	// Document returns the policies in force. It is nil before the first ones.
	Document func() *policy.Document

	// Read returns the counts of this enforcer, for its history.
	Read func() Reading

	// Peers lists the other enforcers of the pool.
	Peers func() []Peer

	// Clients lists the busiest clients of this enforcer, busiest first.
	Clients func() []Client

	// Recent lists the clients that this enforcer has lately denied. It may return nil.
	Recent func() *inspect.Recent

	// Queues lists the limits with inFlight and wait, and what this enforcer knows of their clients.
	Queues func() []inspect.Queue

	// Used returns how much the pool has used of a limit whose clients share one counter.
	Used func(inspect.Name) Use

	// Planned returns how many enforcers the pool should have.
	Planned func() int

	// Find returns at most n clients that this enforcer knows for the text of a search.
	Find func(text string, n int) *inspect.Recent

	// Check sets the Standing of clients that any enforcer has found.
	Check func([]inspect.RecentClient)

	// Send sends a message to another enforcer, whose Console receives it with Receive.
	Send func(node string, message []byte) error
}

// Console serves the page and its figures. It is an http.Handler for the paths "/", "/console/"
// and "/v1/figures". Safe for concurrent use.
type Console struct {
	http.Handler
	opts     Options
	recorder *recorder
	trials   trials
	losses   losses
	searches sync.Map // the channel for the answers to each running search, by its ID

	mu      sync.Mutex
	own     Share // this enforcer's last Share
	ownAt   time.Time
	meter   meter
	answers map[string]answer // the last Shares of the others, by their names
	arrived chan struct{}     // closed and replaced after each answer
	round   *round            // nil while no page is open
	roundAt time.Time         // when it began
}

type answer struct {
	Share
	at time.Time
}

//go:embed page
var files embed.FS

// New returns a Console. Its plots need Run, and its trials need NotePolicies.
func New(o Options) *Console {
	c := &Console{opts: o, recorder: newRecorder(time.Now()), answers: map[string]answer{}, arrived: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "page/console.html") })
	for _, file := range []string{"console.css", "cells.js", "limits.js", "clients.js", "console.js", "icon.svg"} {
		mux.HandleFunc("GET /console/"+file, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, files, "page/"+file) })
	}
	for _, file := range []string{"base.css", "plot.css", "plot.js"} {
		mux.HandleFunc("GET /console/"+file, func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, plot.Files, file) })
	}
	mux.HandleFunc("GET /v1/figures", func(w http.ResponseWriter, r *http.Request) {
		text, err := searchOf(r)
		if err != nil {
			jsonhttp.Problem(w, http.StatusBadRequest, err.Error())
			return
		}
		jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, c.Figures(r.Context(), text))
	})
	c.Handler = protect(mux)
	return c
}

// protect sets the header fields that keep the page from loading or running anything else. Names
// and keys in the figures come from users.
func protect(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // the files have no names of their own in each release
		next.ServeHTTP(w, r)
	})
}

// Figures asks the other enforcers, and returns the figures of the pool. With a text, it also searches for clients.
func (c *Console) Figures(ctx context.Context, text string) *Figures {
	shares := c.shares(ctx)
	words := inspect.SearchWords(text)
	f := merge(c.opts.Document(), shares, words)
	c.addPlots(ctx, f, shares)
	if len(words) > 0 {
		f.Found = c.search(ctx, text, shares, f.Enforcers)
	}
	return f
}

// NotePolicies must be called as soon as other policies are in force. It returns the limits that have begun or ended a trial.
func (c *Console) NotePolicies() (changed map[inspect.Name]bool) {
	changed = c.trials.follow(c.opts.Document(), c.readOwn)
	if len(changed) > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ownAt = time.Time{}
	}
	return changed
}

// read returns the counts of this enforcer, with those of trials apart.
func (c *Console) read() Reading { return c.trials.split(c.readOwn) }

func (c *Console) readOwn() Reading {
	r := c.opts.Read()
	c.losses.note(r.Peers)
	return r
}

// shares returns this enforcer's Share, and then those of the others that answer.
func (c *Console) shares(ctx context.Context) []Share {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	own := c.share()
	began := time.Now()
	failed := make(chan string, len(own.Peers))
	waiting := map[string]bool{}
	for _, p := range own.Peers {
		waiting[p.Node] = true
		go func() {
			defer panics.Recover()
			if c.opts.Send(p.Node, encode(&message{From: own.Node})) != nil {
				failed <- p.Node
			}
		}()
	}
	for {
		shares, arrived := c.answersSince(began, waiting)
		if len(waiting) == 0 || ctx.Err() != nil {
			return append([]Share{own}, shares...)
		}
		select {
		case <-arrived:
		case node := <-failed:
			delete(waiting, node)
		case <-ctx.Done():
		}
	}
}

// answersSince returns the Shares of the other enforcers that count now. It removes those that
// arrived since began from waiting. The channel is closed when another one arrives.
func (c *Console) answersSince(began time.Time, waiting map[string]bool) (shares []Share, arrived <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.own.Peers {
		a, ok := c.answers[p.Node]
		if ok && time.Since(a.at) < shareLife {
			shares = append(shares, a.Share)
		}
		if ok && !a.at.Before(began) {
			delete(waiting, p.Node)
		}
	}
	return shares, c.arrived
}

// Receive handles a message of another enforcer: it answers a question, or keeps an answer. It
// ignores messages that it cannot read.
func (c *Console) Receive(text []byte) {
	m, err := decode(text)
	switch {
	case err != nil:
	case m.AskPast != nil:
		answer := c.recorder.past(m.AskPast, c.read)
		_ = c.opts.Send(m.From, encode(&message{From: c.share().Node, Past: answer})) // the page asks again
	case m.Past != nil:
		c.keepPast(m.From, m.Past)
	case m.Search != nil:
		answer := &searchAnswer{ID: m.Search.ID, Found: c.opts.Find(m.Search.Text, maxFound)}
		_ = c.opts.Send(m.From, encode(&message{From: c.share().Node, Found: answer})) // the page asks again
	case m.Found != nil:
		c.keepFound(m.From, m.Found)
	case m.Share == nil:
		own := c.share()
		_ = c.opts.Send(m.From, encode(&message{From: own.Node, Share: &own})) // the page asks again
	default:
		c.keep(m.From, m.Share)
	}
}

// keep stores the Share of another enforcer of the pool. It drops the old ones.
func (c *Console) keep(node string, s *Share) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.answers, func(_ string, a answer) bool { return time.Since(a.at) >= shareLife })
	if node != s.Node || !slices.ContainsFunc(c.own.Peers, func(p Peer) bool { return p.Node == node }) {
		return
	}
	c.answers[node] = answer{*s, time.Now()}
	c.announceLocked()
}

// announceLocked wakes the calls that wait for answers.
func (c *Console) announceLocked() {
	close(c.arrived)
	c.arrived = make(chan struct{})
}
