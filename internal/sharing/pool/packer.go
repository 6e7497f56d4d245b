package pool

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/sharing/wire"
)

// Packer packs the messages for one peer into as few frames as possible. It reuses their memory. The zero
// value is empty.
type Packer struct{ frames [][]byte }

// Add appends a message. A new frame begins with the header.
func (p *Packer) Add(header, message []byte) {
	last := len(p.frames) - 1
	if last < 0 || len(p.frames[last])+len(message) > wire.MaxPayload {
		last++
		p.frames = slices.Grow(p.frames, 1)[:last+1]
		p.frames[last] = append(p.frames[last][:0], header...)
	}
	p.frames[last] = append(p.frames[last], message...)
}

// Flush sends all frames to an address.
func (p *Packer) Flush(to string, out Outbox) {
	for _, frame := range p.frames {
		out.Send(to, frame)
	}
	p.frames = p.frames[:0]
}
