package gossip

import (
	"encoding/binary"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/estimate"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

// Entry is the part of a frame about one counter. Either Report or State is set.
type Entry struct {
	estimate.ID
	Report *estimate.Report // from a node to the owner
	State  *estimate.Update // from the owner to a node
}

// Route contains the hashes of the sender and the receiver of a relayed frame.
type Route struct{ From, To uint64 }

// RouteOf returns the Route between two nodes.
func RouteOf(from, to limit.NodeID) Route { return Route{ring.Hash(from), ring.Hash(to)} }

// Header contains the header fields of a frame, and its route.
type Header struct {
	Joined      bool
	Incarnation uint64
	Seq, Tag    uint32
	Acks        bool // a counts frame that acknowledges others with Ack and Mask
	Ack, Mask   uint32
	SilentLink  bool
	Route       Route // zero if the frame is not relayed
}

// NewCounts encodes a counts frame.
func NewCounts(h Header, entries ...Entry) []byte {
	return h.write(kindCounts, nil, entries)
}

// NewPage encodes a page frame.
func NewPage(h Header, number, index, pages uint32, entries ...Entry) []byte {
	var b []byte
	for _, v := range []uint32{number, index, pages} {
		b = binary.BigEndian.AppendUint32(b, v)
	}
	return h.write(kindPage, b, entries)
}

// NewFetch encodes a fetch frame.
func NewFetch(h Header, number, index uint32) []byte {
	return h.write(kindFetch, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, number), index), nil)
}

// NewHello encodes a hello frame.
func NewHello(h Header, seed Seed, name string) []byte {
	b := append(seed.Value[:], binary.BigEndian.AppendUint64(nil, uint64(seed.Born))...)
	return h.write(kindHello, append(b, name...), nil)
}

func (h Header) write(k kind, body []byte, entries []Entry) []byte {
	var w writer
	w.begin(k, h.Joined, h.Incarnation, h.Tag)
	if h.Acks {
		w.acknowledge(receivedFrames{h.Ack, h.Mask})
	}
	w.buf = append(w.buf, body...)
	for i := range entries {
		if e := &entries[i]; e.State != nil {
			w.update(&e.ID, e.State)
		} else {
			w.report(&e.ID, e.Report, 0)
		}
	}
	w.writeAges(0)
	if h.SilentLink {
		w.reportSilentLink()
	}
	if h.Route != (Route{}) {
		w.routed(route{h.Route.From, h.Route.To})
	}
	return w.number(h.Seq)
}

// Decode returns the header and the entries of a frame.
func Decode(b []byte) (h Header, entries []Entry, err error) {
	var f frame
	if err := f.decode(b); err != nil {
		return Header{}, nil, err
	}
	for i := range f.entries {
		e := &f.entries[i]
		if e.isUpdate {
			entries = append(entries, Entry{ID: e.ID, State: &e.update})
		} else {
			entries = append(entries, Entry{ID: e.ID, Report: &e.report})
		}
	}
	h = Header{Joined: f.joined, Incarnation: f.incarnation, Seq: f.seq, Tag: f.tag, SilentLink: f.silentLink}
	if f.routed {
		h.Route = Route{f.route.from, f.route.to}
	}
	if f.acks {
		h.Acks = true
		h.Ack = f.ack.last
		h.Mask = f.ack.mask
	}
	return h, entries, nil
}

// Reencode decodes a frame and encodes it again.
func Reencode(b []byte) ([]byte, error) {
	var f frame
	if err := f.decode(b); err != nil {
		return nil, err
	}
	h, entries, _ := Decode(b)
	switch f.kind {
	case kindHello:
		return NewHello(h, f.seed, string(f.name)), nil
	case kindFetch:
		return NewFetch(h, f.number, f.index), nil
	case kindPage:
		return NewPage(h, f.number, f.index, f.pages, entries...), nil
	}
	return NewCounts(h, entries...), nil
}

// Constants of this package.
const (
	MaxEntry    = maxEntrySize
	MaxPages    = maxPages
	OvertakenBy = overtakenBy
	LateAfter   = lateAfter
	LostAfter   = lostAfter
)

// Receipt records which frames have arrived.
type Receipt struct{ r receivedFrames }

// Note records a frame. Has reports whether a frame is recorded.
func (r *Receipt) Note(seq uint32)     { r.r.note(seq) }
func (r *Receipt) Has(seq uint32) bool { return r.r.has(seq) }

// Tag returns the part of a seed that frames contain.
func (s Seed) Tag() uint32 { return s.tag() }

// Numbers is a set of peers by their number.
type Numbers struct{ n numbers }

// Add adds a number. Each calls f for all numbers, and keeps those for which f returns true.
func (s *Numbers) Add(number int32)               { s.n.add(number) }
func (s *Numbers) Each(f func(int32) (keep bool)) { s.n.each(f) }

// HasLedger reports whether the node has the ledger of a counter.
func (n *Node) HasLedger(k limit.Key) bool { return n.ledgers.has(k) }

// LedgerLevel returns the tokens left in the ledger of a counter, or -1 without a ledger.
func (n *Node) LedgerLevel(now limit.Instant, k limit.Key) limit.Amount {
	l := n.ledgers.byKey[k]
	if l == nil {
		return -1
	}
	p, r, _ := n.counters.Rule(now, l.Limit, l.Variant)
	return l.Reading(p, r, now).Remaining
}
