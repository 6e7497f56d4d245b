// Package tablepeers finds out whether other enforcers have the tables that a starting one lacks. If a ready one does,
// requests are better off there, so the starting one stays unready.
package tablepeers

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/membership"
	"github.com/sluice-dev/sluice/internal/table"
)

const (
	// AskInterval is the time between two calls of Ask.
	AskInterval = 500 * time.Millisecond

	// answerTime is how long an enforcer waits for peers that it has not met, that do not answer, or that are starting too.
	answerTime = 10 * time.Second

	// kind is the first byte of a message. Guests and the console use others, and older releases ignore it.
	kind = 'T'
)

// message is a question, or its answer.
type message struct {
	From   string   `json:"from"`
	Answer bool     `json:"answer,omitempty"`
	Ready  bool     `json:"ready,omitempty"`
	Tables []string `json:"tables,omitempty"` // that the sender has, as NAMESPACE/NAME
}

// Peers asks the other enforcers for the names of their tables, and answers them. It is safe for concurrent use.
type Peers struct {
	Node string
	Own  func() (tables []table.Name, ready bool)
	Send func(node string, message []byte) error

	mu      sync.Mutex
	view    *membership.View   // nil before the first one
	answers map[string]message // the last one of each member
	since   time.Time          // of the first call of Wait
}

// SetView takes a new view of the pool.
func (p *Peers) SetView(v membership.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	earlier := p.answers
	p.view, p.answers = &v, map[string]message{}
	for _, m := range v.Members {
		if m.State == membership.Alive {
			p.answers[m.Name] = earlier[m.Name]
		}
	}
}

// Ask sends the question to all members that are alive.
func (p *Peers) Ask() {
	p.mu.Lock()
	view := p.view
	p.mu.Unlock()
	for i := 0; view != nil && i < len(view.Members); i++ {
		if m := view.Members[i]; m.State == membership.Alive {
			p.send(m.Name, message{})
		}
	}
}

func (p *Peers) send(to string, m message) {
	m.From = p.Node
	text, _ := json.Marshal(m)                    // JSON can represent all fields
	_ = p.Send(to, append([]byte{kind}, text...)) // the question is repeated
}

// Receive handles a message of another enforcer. It returns false if the message is of another kind.
func (p *Peers) Receive(text []byte) bool {
	var m message
	if len(text) == 0 || text[0] != kind || json.Unmarshal(text[1:], &m) != nil {
		return false
	}
	if !m.Answer {
		tables, ready := p.Own()
		answer := message{Answer: true, Ready: ready}
		for _, name := range tables {
			answer.Tables = append(answer.Tables, name.String())
		}
		p.send(m.From, answer)
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, alive := p.answers[m.From]; alive {
		p.answers[m.From] = m
	}
	return true
}

// Wait returns why an enforcer that cannot load some tables must stay unready, or "".
func (p *Peers) Wait(now time.Time, missing []table.Name) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.since.IsZero() {
		p.since = now
	}
	undecided := p.view == nil || p.view.Expected > 1+len(p.view.Members)
	for node, a := range p.answers {
		i := slices.IndexFunc(missing, func(name table.Name) bool { return slices.Contains(a.Tables, name.String()) })
		if i >= 0 && a.Ready {
			return fmt.Sprintf("waiting for table %s, which enforcer %s has", missing[i], node)
		}
		undecided = undecided || i >= 0 || !a.Answer
	}
	if undecided && now.Sub(p.since) < answerTime {
		return fmt.Sprintf("asking the peers whether they have table %s", missing[0])
	}
	return ""
}
