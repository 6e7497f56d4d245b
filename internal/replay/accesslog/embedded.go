package accesslog

import (
	"errors"
	"iter"
	"slices"
	"strings"
)

// Collectors and exporters put a proxy's line behind a prefix, into quotes, or into JSON. This file knows none of them
// by name: it tries each part of a line, and takes the one that is a request.

const (
	// maxNesting is the number of wrappers around a line, such as an export of a collector's JSON with a prefix.
	maxNesting = 4

	// maxPrefixWords and maxParts bound the attempts for one line.
	maxPrefixWords, maxParts = 32, 64

	// shortestRequest is the length below which a text cannot be a request in any format.
	shortestRequest = len(`a - - [0000000000] "A /" 0 0`)
)

// parse reads a line, or the line inside it.
func (f *fields) parse(line string) error {
	f.attempts = 0
	err := f.parseNested(line, 0)
	if errors.Is(err, errNote) && mentionsRequest(line) {
		return errInside
	}
	return err
}

func (f *fields) parseNested(line string, depth int) error {
	err := f.parsePlain(line)
	if err == nil && !f.unsure || errors.Is(err, errMessage) || errors.Is(err, errReturn) || depth == maxNesting {
		return err
	}
	found := ""
	isMessage := false
	for part := range f.parts(line, depth) {
		part = strings.TrimSpace(part)
		if len(part) < shortestRequest || part == found {
			continue
		}
		f.attempts++
		if f.attempts > maxParts || strings.IndexByte(part, '\n') >= 0 && mentionsRequest(part) {
			return errSeveral
		}
		switch inner := f.parseNested(part, depth+1); {
		case inner == nil && found != "", errors.Is(inner, errSeveral):
			return errSeveral
		case inner == nil:
			f.nested[depth].found = append(f.nested[depth].found[:0], part...)
			found = view(f.nested[depth].found)
		case errors.Is(inner, errMessage), errors.Is(inner, errNote) && !mentionsRequest(part):
			isMessage = true
		}
	}
	switch {
	case found != "":
		return f.parseNested(found, depth+1)
	case err == nil:
		return f.parsePlain(line) // the attempts have replaced its fields
	case isMessage:
		return errMessage
	}
	return err
}

// wrapper is the memory for the parts of a line.
type wrapper struct{ decoded, found []byte }

// parts yields the texts in a line that may be a line of their own. Each is valid until the next one.
func (f *fields) parts(line string, depth int) iter.Seq[string] {
	return func(yield func(string) bool) {
		room := &f.nested[depth].decoded
		switch rest := afterPrefix(line); {
		case isJSON(line) && members(line, room, func(string) bool { return true }):
			members(line, room, yield)
		case rest != "":
			yield(rest)
		default:
			_ = quotations(line, '"', room, yield) && quotations(line, '\\', room, yield)
		}
	}
}

// afterPrefix returns a line from the first word that begins a format of its own, or "". The combined format has no such word.
func afterPrefix(line string) string {
	for range maxPrefixWords {
		i := strings.IndexAny(line, " \t")
		if i < 0 || i+1 == len(line) || strings.HasSuffix(line[:i], `="`) || strings.Contains(line[:i], `,"`) {
			break
		}
		line = line[i+1:]
		if isEnvoy(line) || isALB(line) || isMessage(line) || strings.HasPrefix(line, `{"`) {
			return line
		}
	}
	return ""
}

// members yields the strings and the objects in a JSON object. It reports whether the text is one.
func members(object string, room *[]byte, yield func(string) bool) bool {
	s := scanner{text: object, scratch: room}
	for _, ok := s.first(); ok; _, ok = s.next() {
		*room = (*room)[:0]
		isObject := s.peek() == '{'
		start := s.at
		value := s.scalar()
		if isObject {
			value = object[start:s.at]
		}
		if !yield(value) {
			break
		}
	}
	return s.complete()
}

// quotations yields the quoted texts of a line that have an escape inside. That is a second quote in CSV, and a backslash in
// logfmt. It reports whether to go on.
func quotations(line string, escape byte, room *[]byte, yield func(string) bool) bool {
	for open, escaped, i := false, false, 0; i < len(line); i++ {
		switch c := line[i]; {
		case !open:
			open = c == '"'
			escaped = false
			*room = (*room)[:0]
		case c == escape && i+1 < len(line) && (line[i+1] == '"' || line[i+1] == escape):
			i++
			escaped = true
			*room = append(*room, line[i])
		case c != '"':
			*room = append(*room, c)
		case escaped && !yield(view(*room)):
			return false
		default:
			open = false
		}
	}
	return true
}

// mentionsRequest reports whether a text that could not be read seems to describe a request.
func mentionsRequest(text string) bool {
	return slices.ContainsFunc([]string{"GET /", "POST /", `"GET`, `"POST`}, func(sign string) bool { return strings.Contains(text, sign) })
}
