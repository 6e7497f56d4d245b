package jsonbody

import (
	"bytes"
	"unicode/utf8"
)

// maxDepth is the number of objects and arrays that may be open at once.
const maxDepth = 128

// grammar checks the syntax of one JSON value that arrives in chunks, because a lenient parser could find other fields
// in anything else. It does not check within strings: all parsers agree where they end.
//
// It returns to its caller only for the parts that the caller watches. So each byte of any body costs about the same.
type grammar struct {
	state   state
	escaped bool    // the last chunk has ended after a backslash in a string
	frames  []frame // one around the value, and one for each open object or array

	// text is the last key or scalar that was returned, as it is written. It may be cut after maxText+1 bytes, and
	// may be a part of the chunk.
	text  []byte
	begun []byte // the start of the next text, from earlier chunks
}

type frame struct {
	isArray     bool
	watchesNext bool // the next value; in an array, all further ones
	watchesEnd  bool
	keys        []string // folded; a key is watched if it may be the beginning of one
}

// newGrammar returns a grammar that watches the beginning of its value.
func newGrammar() grammar {
	const usualDepth = 8
	return grammar{frames: append(make([]frame, 0, usualDepth), frame{watchesNext: true})}
}

// token is what the grammar has found.
type token uint8

const (
	endOfChunk token = iota
	key
	scalar
	opening // of an object or an array, which is now the top frame
	closing
	tooDeep
	invalid
)

func (f *frame) steps() *steps {
	switch {
	case f.isArray && f.watchesNext:
		return inWatchedArray
	case f.isArray:
		return inArray
	case f.watchesNext:
		return inWatchedObject
	}
	return inObject
}

// watches reports whether a key may be watched. Raw is its beginning, or all of it, as it is written.
func (f *frame) watches(raw []byte) bool {
	for _, name := range f.keys {
		if mayBegin(raw[1:], name) {
			return true
		}
	}
	return false
}

func mayBegin(raw []byte, name string) bool {
	const caseBit = 0x20
	for i, c := range raw {
		switch {
		case c == '"', c == '\\', c >= utf8.RuneSelf:
			return len(raw) <= len(`\u0000`)*len(name)+1
		case i == len(name), c|caseBit != name[i]|caseBit:
			return false
		}
	}
	return true
}

func (g *grammar) top() *frame { return &g.frames[len(g.frames)-1] }

// next reads up to the end of the next watched token. It returns the token, and the number of bytes read.
func (g *grammar) next(p []byte) (t token, n int) {
	for t == endOfChunk && n < len(p) {
		f := g.top()
		start := n
		s := g.state
		table := f.steps()
		for s < firstAction && n < len(p) {
			if s < firstScalar {
				start = n
			}
			s = table[s][p[n]]
			n++
		}
		g.state = s
		switch s {
		case inKey:
			begins := n > start
			n += g.skipString(p[n:])
			f.watchesNext = false
			if len(g.begun) > 0 || begins && f.watches(p[start:n]) {
				t = g.collect(key, p[start:n])
			}
		case inString:
			n += g.skipString(p[n:])
			if f.watchesNext {
				t = g.collect(scalar, p[start:n])
			}
		case endsScalar:
			n-- // that byte belongs to what follows
			g.state = afterValue
			t = g.collect(scalar, p[start:n])
		case opensObject, opensArray:
			t = g.open(s == opensArray)
		case closes:
			t = g.close()
		case broken:
			t = invalid
		default:
			if s >= firstScalar && f.watchesNext {
				g.collect(scalar, p[start:n])
			}
		}
	}
	return t, n
}

// skipString returns the length of a string's rest in p. If the string ends there, the state changes.
func (g *grammar) skipString(p []byte) int {
	const short = 16 // bytes; a call of IndexByte takes longer than a loop over these
	n := 0
	if g.escaped {
		n = 1
	}
	for n < len(p) {
		for stop := min(len(p), n+short); n < stop; n++ {
			switch p[n] {
			case '\\':
				n++
			case '"':
				g.escaped = false
				g.state = afterString(g.state)
				return n + 1
			}
		}
		if n < len(p) {
			n += lengthBeforeQuote(p[n:])
		}
	}
	g.escaped = n > len(p)
	return len(p)
}

func afterString(s state) state {
	if s == inKey {
		return beforeColon
	}
	return afterValue
}

// lengthBeforeQuote returns the number of bytes before the next quote, or len(p). If they end within an escape, it
// returns one more.
func lengthBeforeQuote(p []byte) int {
	n := bytes.IndexByte(p, '"')
	if n < 0 {
		n = len(p)
	}
	plain := n
	for plain > 0 && p[plain-1] == '\\' {
		plain--
	}
	return n + (n-plain)%2
}

// collect takes a part of a watched key or scalar. It returns its token if the text has ended.
func (g *grammar) collect(t token, part []byte) token {
	switch {
	case g.state >= firstScalar:
		g.begun = keep(g.begun, part, maxText)
		return endOfChunk
	case len(g.begun) > 0:
		part = keep(g.begun, part, maxText)
		g.begun = part[:0]
	}
	g.text = part
	return t
}

func (g *grammar) open(isArray bool) token {
	if len(g.frames) > maxDepth {
		return tooDeep
	}
	watched := g.top().watchesNext
	g.frames = append(g.frames, frame{isArray: isArray})
	g.state = beforeKeyOrEnd
	if isArray {
		g.state = beforeValueOrEnd
	}
	if watched {
		return opening
	}
	return endOfChunk
}

func (g *grammar) close() token {
	f := g.top()
	g.frames = g.frames[:len(g.frames)-1]
	g.state = afterValue
	if f.watchesEnd {
		return closing
	}
	return endOfChunk
}
