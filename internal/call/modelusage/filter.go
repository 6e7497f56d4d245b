package modelusage

// maxUsageEvent is the size in bytes up to which an event may be held back and dropped. Usage events have a tenth of that.
const maxUsageEvent = 8 << 10

// filter drops the usage event from a stream whose client has not asked for it. That event has no choices, and the usual
// loop over a stream fails on it.
type filter struct {
	held    []byte // the start of the current event
	keeping bool   // the current event stays, so nothing of it is held

	afterCR bool // the last event has ended with CR, so an LF still belongs to it
	dropped bool // that event
}

// pass reads a part of a stream into b, and writes what the client gets.
func (f *filter) pass(out *sink, b *body, p []byte) {
	for len(p) > 0 {
		if f.afterCR && p[0] == '\n' {
			b.readEvent(p[:1])
			if !f.dropped {
				out.write(p[:1])
			}
			f.afterCR = false
			p = p[1:]
			continue
		}
		n, ended := b.readEvent(p)
		f.keeping = f.keeping || b.shape.hasChoices || b.shape.hasError || len(f.held)+n > maxUsageEvent
		f.dropped = ended && !f.keeping && b.event.complete && b.shape.hasUsage
		switch {
		case f.dropped:
			f.held = f.held[:0]
		case ended || f.keeping:
			f.release(out)
			out.write(p[:n])
		default:
			f.held = append(f.held, p[:n]...)
		}
		if ended {
			f.keeping = false
			b.shape = shape{}
		}
		f.afterCR = ended && p[n-1] == '\r'
		p = p[n:]
	}
}

func (f *filter) release(out *sink) {
	out.write(f.held)
	f.held = f.held[:0]
}
