package modelusage

import "bytes"

// An event stream has lines that end with CR, LF or both. The lines that begin with "data:" together have the JSON of an
// event, and an empty line ends the event. See https://html.spec.whatwg.org/multipage/server-sent-events.html.

const dataField = "data:"

// line is the state of the line that is being read.
type line struct {
	matched int  // bytes of dataField
	other   bool // it is a comment or another field
	afterCR bool // the line before has ended with CR, so LF may follow
}

// readEvent reads up to the end of the next event, and returns the number of bytes. An LF that follows the CR at the end of
// an event is left for the next call.
func (b *body) readEvent(chunk []byte) (read int, ended bool) {
	for l := &b.line; read < len(chunk) && !ended; {
		n := 1
		p := chunk[read:]
		switch c := p[0]; {
		case c == '\n' && l.afterCR:
			l.afterCR = false
		case c == '\n' || c == '\r':
			if l.matched == len(dataField) {
				b.read(p[:1]) // white space between the lines of an event
			} else {
				ended = l.matched == 0 && !l.other
				if ended {
					b.scanner.Reset() // a damaged event does not affect the next one
				}
			}
			*l = line{afterCR: c == '\r'}
		case l.other:
			n = lineLength(p)
		case l.matched == len(dataField):
			n = lineLength(p)
			b.read(p[:n])
		case c == dataField[l.matched]:
			*l = line{matched: l.matched + 1}
		default:
			*l = line{other: true}
		}
		read += n
	}
	return read, ended
}

// lineLength returns the number of bytes before the end of the line, or fewer. It searches only a window, because the
// search for LF would take quadratic time in a stream with only CR.
func lineLength(p []byte) int {
	const window = 1024
	p = p[:min(len(p), window)]
	for _, end := range [...]byte{'\n', '\r'} {
		if i := bytes.IndexByte(p, end); i >= 0 {
			p = p[:i]
		}
	}
	return len(p)
}
