package peerdata

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/policy/table"
	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// An enforcer fetches a table in pieces, each with some of its parts. The sender keeps no state. If its table is edited in the
// meantime, the copy has only some rows of that edit, but it is a substitute for the database anyway.

const (
	// pieceBytes is the size at which a piece ends. Larger: more memory on both sides. Smaller: more round trips.
	pieceBytes = 1 << 20

	// pieceTimeout is how long an enforcer waits for one piece.
	pieceTimeout = 5 * time.Second
)

// ErrNoPeer means that no enforcer offers a table.
var ErrNoPeer = errors.New("no other enforcer has the table")

var errDamaged = errors.New("its rows are damaged")

// request asks for the piece that begins with a part.
type request struct {
	From  string `json:"from"`
	ID    string `json:"id"` // random, so that only the asked enforcer can reply
	Table string `json:"table"`
	Part  int    `json:"part"`
}

// piece is the header of a reply. The rows follow, each as its key, the number of its fields, and their names and values.
// A number is a varint, and a text comes after its length.
type piece struct {
	ID        string    `json:"id"`
	Lineage   uint64    `json:"lineage"`
	NextPart  int       `json:"nextPart"`
	WrittenAt time.Time `json:"writtenAt"`
	PolledAt  time.Time `json:"polledAt"`
}

// Fetch copies a table from the enforcer with the most recent rows, as of the last answers. It stops if they need more than some bytes.
func (p *Peers) Fetch(ctx context.Context, name table.Name, maxBytes int64) (Copy, error) {
	node := p.bestFor(name)
	if node == "" {
		return Copy{}, ErrNoPeer
	}
	editor := table.New()
	var first piece
	for part := 0; part < table.Parts; {
		got, err := p.fetchPiece(ctx, node, request{From: p.Node, ID: rand.Text(), Table: name.String(), Part: part}, editor)
		if part == 0 {
			first = got
		}
		switch {
		case err != nil:
			return Copy{}, fmt.Errorf("enforcer %s: %w", node, err)
		case got.Lineage != first.Lineage || got.NextPart <= part:
			return Copy{}, fmt.Errorf("enforcer %s has reloaded the table meanwhile", node)
		case editor.Bytes() > maxBytes:
			return Copy{}, fmt.Errorf("the rows of enforcer %s need more than the budget of %d bytes", node, maxBytes)
		}
		part = got.NextPart
	}
	return Copy{Name: name, Rows: editor.Table(), WrittenAt: first.WrittenAt, PolledAt: first.PolledAt}, nil
}

// bestFor returns the enforcer to ask for a table, or "".
func (p *Peers) bestFor(name table.Name) (best string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var latest time.Time
	for node, a := range p.answers {
		i := slices.Index(a.Tables, name.String())
		if i >= 0 && i < len(a.PolledAt) && (best == "" || a.PolledAt[i].After(latest)) {
			best = node
			latest = a.PolledAt[i]
		}
	}
	return best
}

func (p *Peers) fetchPiece(ctx context.Context, node string, r request, editor *table.Editor) (got piece, _ error) {
	reply := make(chan []byte, 1)
	p.await(r.ID, reply)
	defer p.await(r.ID, nil)
	p.send(node, requestKind, r, nil)
	select {
	case <-ctx.Done():
		return got, ctx.Err()
	case <-time.After(pieceTimeout):
		return got, errors.New("it does not answer")
	case text := <-reply:
		got, rows, _ := cutPiece(text) // receiveRows has checked the header
		return got, putRows(editor, rows)
	}
}

// await sets the receiver of the reply to a request, or with nil removes it.
func (p *Peers) await(id string, reply chan<- []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reply == nil {
		delete(p.awaited, id)
		return
	}
	if p.awaited == nil {
		p.awaited = map[string]chan<- []byte{}
	}
	p.awaited[id] = reply
}

func cutPiece(text []byte) (header piece, rows []byte, err error) {
	line, rows, _ := bytes.Cut(text, []byte("\n"))
	err = json.Unmarshal(line, &header)
	return header, rows, err
}

func (p *Peers) receiveRows(text []byte) bool {
	header, _, err := cutPiece(text)
	if err != nil {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case p.awaited[header.ID] <- text:
	default: // it is late, or repeated
	}
	return true
}

// receiveRequest sends a piece to an enforcer of the pool.
func (p *Peers) receiveRequest(text []byte) bool {
	var r request
	if json.Unmarshal(text, &r) != nil {
		return false
	}
	p.mu.Lock()
	_, isEnforcer := p.answers[r.From]
	p.mu.Unlock()
	tables := p.Own().Tables
	i := slices.IndexFunc(tables, func(t Copy) bool { return t.Name.String() == r.Table })
	if !isEnforcer || i < 0 || r.Part < 0 {
		return true
	}
	t := tables[i]
	header := piece{ID: r.ID, Lineage: t.Rows.Lineage(), NextPart: r.Part, WrittenAt: t.WrittenAt, PolledAt: t.PolledAt}
	var rows []byte
	for ; header.NextPart < table.Parts && len(rows) < pieceBytes; header.NextPart++ {
		rows = appendPart(rows, t.Rows, header.NextPart)
	}
	p.send(r.From, rowsKind, header, rows)
	return true
}

func appendPart(b []byte, t *table.Table, part int) []byte {
	appendText := func(text string) { b = append(binary.AppendUvarint(b, uint64(len(text))), text...) }
	var fields []table.Field
	for key, row := range t.Part(part) {
		fields = row.AppendFields(fields[:0])
		appendText(key)
		b = binary.AppendUvarint(b, uint64(len(fields)))
		for _, f := range fields {
			appendText(f.Column)
			appendText(f.Value)
		}
	}
	return b
}

// putRows reverses appendPart.
func putRows(editor *table.Editor, rows []byte) error {
	r := wire.NewReader(rows)
	text := func() string { return string(r.Bytes(int(r.Uvarint(table.MaxRowBytes)))) }
	var fields []table.Field
	for r.Len() > 0 {
		key := text()
		fields = fields[:0]
		for range r.Uvarint(table.MaxColumns) {
			fields = append(fields, table.Field{Column: text(), Value: text()})
		}
		if r.Failed() || editor.Put(key, fields) != nil {
			return errDamaged
		}
	}
	return nil
}
