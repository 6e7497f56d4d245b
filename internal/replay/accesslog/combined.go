package accesslog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-dev/sluice/internal/request/canonical"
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
	f.setClient(line[:start])
	if err := f.setTime(line[start+1 : end]); err != nil {
		return err
	}
	w := words{rest: line[end+2:]}
	request, status := w.next(), w.next()
	w.next()
	if w.cut {
		return errCut
	}
	if err := f.setStatus(status); err != nil {
		return err
	}
	if w.quoted() {
		f.addHeader("referer", f.unescape(w.next()))
		f.addHeader("user-agent", f.unescape(w.next()))
	}
	if err := f.parseExtras(&w); err != nil {
		return err
	}
	return f.setRequest(f.unescape(request))
}

// setClient reads the text before the time. Its last words are the client, the identity and the user, whose name may have
// spaces. Apache's vhost_combined has HOST:PORT before them, collectors add other words there, and Traefik writes all of
// X-Forwarded-For if it trusts its peer.
func (f *fields) setClient(head string) {
	before, _, ok := strings.Cut(head, " - ")
	if !ok {
		before, _, _ = strings.Cut(head, " ")
	}
	third := withoutWord(withoutWord(strings.TrimSuffix(head, " ")))
	f.unsure = !ok || !isAddress(lastWord(before))
	if (f.unsure || len(third) > len(before)) && isAddress(lastWord(third)) {
		before = third
		f.unsure = false
	}
	f.client = present(lastWord(before))
	switch rest := withoutWord(before); {
	case rest == "":
	case strings.HasSuffix(rest, ",") || before[len(rest)] == ',':
		f.addHeader(forwardedFor, addressList(before))
	case before[len(rest)] == ' ' && isHostAndPort(rest):
		f.host = rest
	}
}

// separators are the characters between the words before the time.
const separators = " \t,"

func lastWord(text string) string { return text[strings.LastIndexAny(text, separators)+1:] }

// withoutWord removes the last word of a text, and the separator before it.
func withoutWord(text string) string { return text[:max(0, strings.LastIndexAny(text, separators))] }

// isAddress reports whether a word is an IP address, with or without a port.
func isAddress(word string) bool {
	if !endsWithAddress(word) || word[len(word)-1] == ']' { // spares the error of netip; brackets enclose another field
		return false
	}
	_, ok := canonical.Address(word)
	return ok
}

// isHostAndPort reports whether a text is one word like shop.example:443, and not a time.
func isHostAndPort(text string) bool {
	return !strings.ContainsAny(text, separators) && isDigit(text[len(text)-1]) && strings.Contains(text, ":") && !hasShape(text, "0000-00-00")
}

// addressList returns the words at the end of a text that commas connect. The first word of a list may be something other than an address.
func addressList(text string) string {
	for i := len(text) - 1; i > 0; i-- {
		if text[i] == '\t' || text[i] == ' ' && text[i-1] != ',' {
			return text[i+1:]
		}
	}
	return text
}

// parseExtras reads the fields after the combined format. It ignores those that it does not know.
func (f *fields) parseExtras(w *words) error {
	for position := 0; w.rest != ""; position++ {
		quoted := w.quoted()
		name, value := w.nextNamed()
		switch {
		case name == "" && position == 0 && quoted && (value == "-" || endsWithAddress(value)):
			f.addHeader(forwardedFor, f.unescape(value))
		case name == "msec", name == "" && len(value) == 14 && hasShape(value, "0000000000.000"):
			if err := f.setUnixTime(value); err != nil {
				return err
			}
		case name == "request_time", name == "rt", name == "" && !f.timed && len(value) > 4 && hasShape(value[len(value)-5:], "0.000"):
			f.setDuration(seconds(value))
			f.ended = true
		case name == "" && position == 3 && strings.HasSuffix(value, "ms"): // Traefik
			f.setDuration(milliseconds(strings.TrimSuffix(value, "ms")))
			f.headers = slices.DeleteFunc(f.headers, func(h canonical.Header) bool { return h.Value == "" }) // it drops them by default
		case name == "" && position == 2 && f.timed && strings.HasPrefix(value, "["):
			f.format = IngressNginx
		case name == "host":
			f.host = present(f.unescape(value))
		case strings.HasPrefix(name, "http_"):
			f.setVariable(f.headerName(name[len("http_"):], true), f.unescape(value))
		}
	}
	if w.cut {
		return errCut
	}
	return nil
}

// setVariable adds the header of an nginx variable, unless the line has it already.
func (f *fields) setVariable(name, value string) {
	if name == "host" {
		f.host = present(value)
	} else if f.headers.Get(name) == "" {
		f.addHeader(name, value)
	}
}

// endsWithAddress reports whether the last entry of a list looks like an IP address.
func endsWithAddress(list string) bool {
	last := list[strings.LastIndexByte(list, ',')+1:]
	dots := 0
	colons := 0
	for i := range len(last) {
		switch c := last[i]; {
		case c == '.':
			dots++
		case c == ':':
			colons++
		case !isDigit(c) && (c|0x20 < 'a' || c|0x20 > 'f') && c != ' ' && c != '[' && c != ']':
			return false
		}
	}
	return dots == 3 || colons >= 2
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
		w.rest = ""
		w.cut = true
		return ""
	}
	word = w.rest[1 : 1+end]
	w.rest = strings.TrimPrefix(w.rest[2+end:], " ")
	return word
}

// nextNamed returns the parts of NAME=VALUE or NAME="VALUE". Any other word is a value without a name.
func (w *words) nextNamed() (name, value string) {
	if !w.quoted() {
		word, _, _ := strings.Cut(w.rest, " ")
		if i := strings.IndexByte(word, '='); i > 0 {
			name = word[:i]
			w.rest = w.rest[i+1:]
			if w.rest == "" {
				return name, ""
			}
		}
	}
	return name, w.next()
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
				c = byte(value)
				rest = tail
			}
		}
		f.scratch = append(f.scratch, c)
		text = rest
	}
	return view(f.scratch[start:])
}
