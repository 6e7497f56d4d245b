package modelusage

import (
	"bytes"

	"github.com/sluice-dev/sluice/internal/call/modelusage/jsonscan"
)

// rewriter sets stream_options.include_usage in the JSON of a request for a stream of OpenAI's completions. Without it,
// the stream reports no usage. The length of the body changes, so remove Content-Length.
//
// A request without a stream stays without stream_options, because OpenAI would reject it. A body that is not a JSON object
// does not change. The zero value is ready for one request.
//
// The client may want to avoid the count. So the rewriter knows the spellings that some servers accept: escaped, repeated
// and upper-case keys, and "stream": 1.
type rewriter struct {
	scanner jsonscan.Scanner
	member  member
	held    []byte // the comma, key and colon of a member that may be dropped

	dropping bool    // the current value is left out
	wrote    [2]bool // the request, and its stream_options, have a member in the output

	streams, hasOptions bool
	clientAsked         bool // for the usage
	done                bool // the rest passes unchanged
}

// member is the role of a key.
type member uint8

const (
	plainMember member = iota
	streamMember
	optionsMember
	upperOptionsMember // only some servers read it
	includeMember
)

const (
	includeUsage = `"include_usage":true`

	// maxHeld is the length of rewriter.held in bytes from which on it drops white space.
	maxHeld = 1024
)

// rewrite writes what replaces the next chunk of the body. It holds back a key until its value begins, so nothing is
// left at the end of a valid body.
func (r *rewriter) rewrite(out *sink, chunk []byte) {
	s := &r.scanner
	for len(chunk) > 0 && !r.done {
		token, n := s.Next(chunk)
		switch part := chunk[:n]; token {
		case jsonscan.Separator:
			if s.Objects() == 0 {
				out.write(part)
			} else {
				r.holdSeparator(part[0])
			}
		case jsonscan.KeyPart, jsonscan.KeyEnd:
			r.held = append(r.held, part...)
			r.member = r.memberOf(token)
			if s.Text() == nil { // too long for a key that matters
				r.release(out)
			}
		case jsonscan.ValueStart:
			n = r.beginValue(out, chunk[0])
		case jsonscan.ValuePart, jsonscan.ValueEnd:
			if !r.dropping {
				out.write(part)
			}
			if token == jsonscan.ValueEnd {
				r.endValue(s.Text())
			}
		case jsonscan.ObjectEnd:
			r.endObject(out)
		case jsonscan.Invalid:
			out.write(r.held)
			n = 0
			r.done = true
		}
		chunk = chunk[n:]
	}
	out.write(chunk)
}

func (r *rewriter) endValue(text []byte) {
	switch r.member {
	case streamMember:
		r.streams = r.streams || string(text) != "false" && string(text) != "null"
	case includeMember:
		r.clientAsked = string(text) == "true"
	}
}

// holdSeparator holds a byte between keys and values. A valid member has one comma and one colon.
func (r *rewriter) holdSeparator(c byte) {
	if len(r.held) < maxHeld || !jsonscan.IsSpace(c) && len(r.held) < 2*maxHeld {
		r.held = append(r.held, c)
	}
}

func (r *rewriter) memberOf(t jsonscan.Token) member {
	if t != jsonscan.KeyEnd {
		return plainMember
	}
	key := r.scanner.Unquoted()
	inOptions := r.scanner.Objects() == 2
	switch {
	case inOptions && bytes.EqualFold(key, []byte("include_usage")):
		return includeMember
	case inOptions:
	case string(key) == "stream_options":
		return optionsMember
	case bytes.EqualFold(key, []byte("stream_options")):
		return upperOptionsMember
	case bytes.EqualFold(key, []byte("stream")):
		return streamMember
	}
	return plainMember
}

// beginValue keeps, drops or enters the value that begins with a byte. It returns how many bytes it has used.
func (r *rewriter) beginValue(out *sink, first byte) int {
	s := &r.scanner
	isOptions := r.member == optionsMember || r.member == upperOptionsMember
	r.dropping = r.member == includeMember || isOptions && first != '{'
	switch {
	case s.Objects() == 0 && first != '{':
		r.done = true
		return 0
	case s.Objects() == 0:
	case r.dropping:
		r.held = r.held[:0]
		return 0
	case isOptions:
		r.release(out)
		r.hasOptions = r.hasOptions || r.member == optionsMember
	default:
		r.release(out)
		return 0
	}
	r.wrote[s.Objects()] = false
	s.Enter()
	out.write([]byte("{"))
	return 1
}

// release writes what is held of a member that stays. It has no comma if all members before it were dropped.
func (r *rewriter) release(out *sink) {
	held := r.held
	wrote := &r.wrote[r.scanner.Objects()-1]
	if rest := bytes.TrimLeft(held, " \t\r\n"); !*wrote && len(rest) > 0 && rest[0] == ',' {
		held = rest[1:]
	}
	r.held = r.held[:0]
	*wrote = true
	out.write(held)
}

// endObject closes stream_options or the request.
func (r *rewriter) endObject(out *sink) {
	closed := r.scanner.Objects()
	added := includeUsage
	r.done = closed == 0
	if r.done {
		added = `"stream_options":{` + includeUsage + `}`
	}
	if !r.done || r.streams && !r.hasOptions {
		if r.wrote[closed] {
			out.write([]byte(","))
		}
		out.write([]byte(added))
	}
	out.write(r.held)
	out.write([]byte("}"))
	r.held = r.held[:0]
}
