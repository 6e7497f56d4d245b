package modelusage

import (
	"bytes"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/internal/jsonscan"
	"github.com/sluice-dev/sluice/enforcer/policy"
)

// Rewrites reports whether the body of a request must pass through a Rewriter. Path is request.HTTP.Path.
func Rewrites(format, method, path string) bool {
	const suffix = "/completions"
	path = strings.TrimSuffix(path, "/")
	return format == policy.OpenAI && method == "POST" && strings.EqualFold(path[max(0, len(path)-len(suffix)):], suffix)
}

// Rewriter sets stream_options.include_usage in the JSON of a request for a stream of OpenAI's completions. Without it,
// the stream reports no usage. The length of the body changes, so remove Content-Length.
//
// A request without a stream stays without stream_options, because OpenAI would reject it. A body that is no JSON object
// does not change. The zero value is ready for one request.
//
// The client may want to avoid the count. So the Rewriter knows the spellings that some servers accept: escaped, repeated
// and upper-case keys, and "stream": 1.
type Rewriter struct {
	scanner jsonscan.Scanner
	member  member
	held    []byte // the comma, key and colon of a member that may be dropped

	dropping bool    // the current value is left out
	wrote    [2]bool // the request, and its stream_options, have a member in the output

	streams, hasOptions bool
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

	// maxHeld is the length of Rewriter.held in bytes from which on it drops white space.
	maxHeld = 1024
)

// NewRewriter returns a Rewriter for one request.
func NewRewriter() *Rewriter { return &Rewriter{} }

// Append appends what replaces the next chunk of the body to out. It holds back a key until its value begins, so nothing is
// left at the end of a valid body.
func (r *Rewriter) Append(out, chunk []byte) []byte {
	s := &r.scanner
	for len(chunk) > 0 && !r.done {
		token, n := s.Next(chunk)
		switch part := chunk[:n]; token {
		case jsonscan.Separator:
			if s.Objects() == 0 {
				out = append(out, part...)
			} else {
				r.holdSeparator(part[0])
			}
		case jsonscan.KeyPart, jsonscan.KeyEnd:
			r.held, r.member = append(r.held, part...), r.memberOf(token)
			if s.Text() == nil { // too long for a key that matters
				out = r.release(out)
			}
		case jsonscan.ValueStart:
			out, n = r.beginValue(out, chunk[0])
		case jsonscan.ValuePart, jsonscan.ValueEnd:
			if !r.dropping {
				out = append(out, part...)
			}
			if token == jsonscan.ValueEnd && r.member == streamMember {
				r.streams = r.streams || string(s.Text()) != "false" && string(s.Text()) != "null"
			}
		case jsonscan.ObjectEnd:
			out = r.endObject(out)
		case jsonscan.Invalid:
			out, n, r.done = append(out, r.held...), 0, true
		}
		chunk = chunk[n:]
	}
	return append(out, chunk...)
}

// holdSeparator holds a byte between keys and values. A valid member has one comma and one colon.
func (r *Rewriter) holdSeparator(c byte) {
	if len(r.held) < maxHeld || !jsonscan.IsSpace(c) && len(r.held) < 2*maxHeld {
		r.held = append(r.held, c)
	}
}

func (r *Rewriter) memberOf(t jsonscan.Token) member {
	if t != jsonscan.KeyEnd {
		return plainMember
	}
	key, inOptions := r.scanner.Unquoted(), r.scanner.Objects() == 2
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
func (r *Rewriter) beginValue(out []byte, first byte) ([]byte, int) {
	s := &r.scanner
	isOptions := r.member == optionsMember || r.member == upperOptionsMember
	r.dropping = r.member == includeMember || isOptions && first != '{'
	switch {
	case s.Objects() == 0 && first != '{':
		r.done = true
		return out, 0
	case s.Objects() == 0:
	case r.dropping:
		r.held = r.held[:0]
		return out, 0
	case isOptions:
		out, r.hasOptions = r.release(out), r.hasOptions || r.member == optionsMember
	default:
		return r.release(out), 0
	}
	r.wrote[s.Objects()] = false
	s.Enter()
	return append(out, '{'), 1
}

// release writes what is held of a member that stays. It has no comma if all members before it were dropped.
func (r *Rewriter) release(out []byte) []byte {
	held, wrote := r.held, &r.wrote[r.scanner.Objects()-1]
	if rest := bytes.TrimLeft(held, " \t\r\n"); !*wrote && len(rest) > 0 && rest[0] == ',' {
		held = rest[1:]
	}
	r.held, *wrote = r.held[:0], true
	return append(out, held...)
}

// endObject closes stream_options or the request.
func (r *Rewriter) endObject(out []byte) []byte {
	closed, added := r.scanner.Objects(), includeUsage
	if r.done = closed == 0; r.done {
		added = `"stream_options":{` + includeUsage + `}`
	}
	if !r.done || r.streams && !r.hasOptions {
		if r.wrote[closed] {
			out = append(out, ',')
		}
		out = append(out, added...)
	}
	out, r.held = append(out, r.held...), r.held[:0]
	return append(out, '}')
}
