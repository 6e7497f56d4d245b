package accesslog

import (
	"strconv"
	"strings"
)

// parseCombined reads the common format, and the fields that may follow it:
//
//	ADDRESS - USER [TIME] "REQUEST" STATUS BYTES "REFERER" "USER-AGENT" …
func (f *fields) parseCombined(line string) error {
	end := strings.Index(line, `] "`)
	start := strings.LastIndexByte(line[:max(end, 0)], '[')
	if start < len("a - - ") {
		return errUnknown
	}
	f.format = Combined
	f.client, _, _ = strings.Cut(line, " ")
	if err := f.setTime(line[start+1 : end]); err != nil {
		return err
	}
	w := words{rest: line[end+2:]}
	request, status := w.next(), w.next()
	if w.next(); w.cut {
		return errCut
	}
	if err := f.setStatus(status); err != nil {
		return err
	}
	if w.quoted() {
		f.addHeader("referer", f.unescape(w.next()))
		f.addHeader("user-agent", f.unescape(w.next()))
	}
	if w.quoted() {
		f.addHeader(forwardedFor, w.next())
	}
	if w.cut {
		return errCut
	}
	for w.rest != "" {
		switch name, value, _ := strings.Cut(w.next(), "="); name {
		case "msec":
			if err := f.setUnixTime(value); err != nil {
				return err
			}
		case "request_time":
			f.setDuration(seconds(value))
		case "host":
			f.host = present(value)
		}
	}
	return f.setRequest(f.unescape(request))
}

// words splits a line at its spaces, except for those in quotes.
type words struct {
	rest string
	cut  bool // a word or a closing quote was missing
}

func (w *words) quoted() bool { return w.rest != "" && w.rest[0] == '"' }

// next returns a word without its quotes.
func (w *words) next() (word string) {
	if !w.quoted() {
		w.cut = w.cut || w.rest == ""
		word, w.rest, _ = strings.Cut(w.rest, " ")
		return word
	}
	end := closingQuote(w.rest[1:])
	if end < 0 {
		w.rest, w.cut = "", true
		return ""
	}
	word, w.rest = w.rest[1:1+end], strings.TrimPrefix(w.rest[2+end:], " ")
	return word
}

// closingQuote returns the position of the first quote that no backslash escapes, or -1.
func closingQuote(text string) int {
	for from := 0; ; {
		i := strings.IndexByte(text[from:], '"')
		if i < 0 {
			return -1
		}
		end := from + i
		if (end-len(strings.TrimRight(text[:end], `\`)))%2 == 0 {
			return end
		}
		from = end + 1
	}
}

// unescape decodes the escapes of nginx (\x22) and Apache (also \" and \n). It keeps a backslash that begins neither.
func (f *fields) unescape(text string) string {
	if strings.IndexByte(text, '\\') < 0 {
		return text
	}
	start := len(f.scratch)
	for text != "" {
		c, rest := text[0], text[1:]
		if c == '\\' && rest != "" && strings.IndexByte(`x"\bnrtv`, rest[0]) >= 0 {
			if value, _, tail, err := strconv.UnquoteChar(text, '"'); err == nil {
				c, rest = byte(value), tail
			}
		}
		f.scratch, text = append(f.scratch, c), rest
	}
	return view(f.scratch[start:])
}
