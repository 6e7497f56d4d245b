package denial

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Log stores put an enforcer's line behind a prefix, into quotes, or into JSON of any shape. This file knows none of them by
// name. It looks into each quoted text and each value of JSON until it finds the line.
//
// It does not look into text that a client may have written: the fields of an enforcer's other lines, and access logs, which
// share their stream with the Envoy module.

const (
	// maxWrappers is the number of quoted texts around a line that a Scanner looks through.
	maxWrappers = 6

	// maxBrokenObjects bounds the attempts to read JSON in one text, because each may read up to its end.
	maxBrokenObjects = 16

	// maxDocument is the size in bytes of the largest object of JSON over several lines that is read as a whole.
	maxDocument = 256 << 20
)

var (
	// marker occurs in each line of denials, however an export has quoted it.
	marker = regexp.MustCompile(`(msg=|sluice: )` + Message + `\b|\bmsg[\\"']* ?: ?[\\"']*` + Message + `\b`)

	beginsEntry   = regexp.MustCompile(`^(time=\S+ )?level=(DEBUG|INFO|WARN|ERROR) msg=`).MatchString
	beginsObject  = regexp.MustCompile(`^\{\s*"`).MatchString
	beginsRequest = regexp.MustCompile(`^"[A-Z]+ [^ ]+ HTTP/`).MatchString
	isOfARequest  = regexp.MustCompile(`(?i)agent$|referr?er$|path$|ur[il]$|authority$|headers?$|cookie$|request(.?id)?$|^x[-_]|^http_`).MatchString
	opensDocument = regexp.MustCompile(`^[\s\[]*\{\s*(".*[,\[{]\s*)?$`).MatchString
)

var (
	errUnknown = errors.New("it is cut, or is not one entry of the log as text, JSON or CSV")
	errPaged   = errors.New("the export says that it has more results: export all of them")
	errBroken  = errors.New("its JSON is cut or invalid")
)

// Scanner finds the lines of enforcers in one file of any export. Set both functions before you use it.
type Scanner struct {
	Found func(Entry)

	// Damaged is called for a text that seems to have denials, but cannot be read. Lines count from 1.
	Damaged func(line int, reason error)

	lines     int
	firstLine int             // of the current text
	document  strings.Builder // the lines of an object that is still open
	depth     int             // its open braces

	// These are about the current text.
	recognized bool // it has an entry, or a part that a client may have written
	damage     error
}

// Line takes the next line of the file. It does not keep its memory.
func (s *Scanner) Line(line string) {
	s.lines++
	if s.depth == 0 {
		s.firstLine = s.lines
		if strings.HasSuffix(line, "}") || !opensDocument(line) {
			s.scan(line)
			return
		}
	}
	s.document.WriteString(line)
	s.document.WriteByte('\n')
	s.depth += openBraces(line)
	if s.depth <= 0 || s.document.Len() > maxDocument {
		s.Flush()
	}
}

// Flush reads the lines that wait for the end of their object. Call it at the end of the file.
func (s *Scanner) Flush() {
	s.scan(s.document.String())
	s.document.Reset()
	s.depth = 0
}

// openBraces returns how many more braces a line of JSON opens than it closes.
func openBraces(line string) (open int) {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '{':
			open++
		case '}':
			open--
		case '"':
			i += max(0, closingQuote(line[i:]))
		}
	}
	return open
}

func mayHaveEntry(text string) bool {
	return strings.Contains(text, "msg") || strings.Contains(text, "message") || strings.Contains(text, Message)
}

// scan reads a line or a document, and reports its damage.
func (s *Scanner) scan(text string) {
	if !mayHaveEntry(text) {
		return
	}
	s.recognized = false
	s.damage = nil
	s.text(strings.Clone(text), 0)
	if s.damage == nil && !s.recognized && marker.MatchString(text) {
		s.damage = errUnknown
	}
	if s.damage != nil {
		s.Damaged(s.firstLine, s.damage)
	}
}

// text looks for entries, objects and quoted texts from left to right.
func (s *Scanner) text(text string, wrappers int) {
	if wrappers > maxWrappers || !mayHaveEntry(text) {
		return
	}
	const ofModule = "sluice: " + Message + " "
	for broken := 0; text != ""; {
		switch c := text[0]; {
		case c == '{' && broken < maxBrokenObjects && beginsObject(text):
			rest, ok := s.json(text, wrappers)
			if !ok {
				broken++
			}
			text = rest
		case c == '"' && beginsRequest(text):
			s.recognized = true
			_, text = cutBefore(text, "\n")
		case c == '"':
			quoted, rest := cutQuoted(text)
			s.text(quoted, wrappers+1)
			text = rest
		case strings.HasPrefix(text, ofModule):
			fields, rest := textFields(text[len(ofModule):])
			s.entry(Message, fields, wrappers)
			text = rest
		case strings.HasPrefix(text, "msg="+Message+" "), (c == 't' || c == 'l') && beginsEntry(text):
			fields, rest := textFields(text)
			s.entry(fields["msg"], fields, wrappers)
			text = rest
		default:
			text = text[1:]
		}
	}
}

// json reads the object at the beginning of a text. If it is broken, the rest begins inside it.
func (s *Scanner) json(text string, wrappers int) (rest string, ok bool) {
	var object map[string]any
	d := json.NewDecoder(strings.NewReader(text))
	d.UseNumber()
	if d.Decode(&object) != nil {
		if marker.MatchString(text) {
			s.damage = errBroken
		}
		return text[1:], false
	}
	s.object(object, "", wrappers)
	return text[d.InputOffset():], true
}

// object reads an entry, or else the values of a wrapper. Some collectors move the entry's time to the wrapper.
func (s *Scanner) object(object map[string]any, outerTime string, wrappers int) {
	fields := map[string]string{}
	for name, value := range object {
		switch value.(type) {
		case string, json.Number, bool:
			fields[name] = fmt.Sprint(value)
		}
	}
	if members, ok := object["members"].([]any); ok {
		fields["members"] = membersAsText(members)
	}
	fields["time"] = cmp.Or(fields["time"], fields["timestamp"], fields["@timestamp"], outerTime)
	if message := messageOf(fields); message != "" {
		s.entry(message, fields, wrappers)
		return
	}
	if hasMorePages(object, fields) {
		s.damage = errPaged
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		if !isOfARequest(name) {
			s.value(object[name], fields["time"], wrappers)
		} else if marker.MatchString(fmt.Sprint(object[name])) {
			s.recognized = true
		}
	}
}

// hasMorePages reports whether a wrapper has a token for the next page, or counts more hits than it lists.
func hasMorePages(object map[string]any, fields map[string]string) bool {
	hits, hasHits := object["hits"].([]any)
	total, _ := object["total"].(map[string]any)
	if count, ok := total["value"].(json.Number); ok && hasHits {
		return count.String() != strconv.Itoa(len(hits)) || total["relation"] == "gte"
	}
	return cmp.Or(fields["NextToken"], fields["nextToken"], fields["nextPageToken"]) != ""
}

// messageOf returns the message of an object that is an entry, or "". Collectors rename and move the field msg.
func messageOf(fields map[string]string) string {
	if fields["reason"] != "" && fields["first"] != "" && fields["last"] != "" {
		return Message
	}
	if renamed := fields["message"]; renamed == starting || renamed == stopped || renamed == poolChanged {
		return renamed
	}
	if fields["msg"] == Message { // the other fields may be one level down
		return ""
	}
	return fields["msg"]
}

func (s *Scanner) value(value any, outerTime string, wrappers int) {
	switch v := value.(type) {
	case string:
		s.text(v, wrappers+1)
	case map[string]any:
		s.object(v, outerTime, wrappers)
	case []any:
		for _, item := range v {
			s.value(item, outerTime, wrappers)
		}
	}
}

func (s *Scanner) entry(message string, fields map[string]string, wrappers int) {
	if strings.Contains(message, "msg") { // a collector has logged the line as its own message
		s.text(message, wrappers+1)
		return
	}
	s.recognized = true
	e, err := entryOf(message, fields)
	if err != nil {
		s.damage = err
		return
	}
	s.Found(e)
}

// cutQuoted decodes the quoted beginning of a text, with the escapes of CSV, JSON or Go. It skips a quote that is not closed.
func cutQuoted(text string) (content, rest string) {
	first, rest := cutBefore(text[1:], `"`)
	if first != "" && strings.HasPrefix(rest, `""`) {
		return cutCell(text)
	}
	end := closingQuote(text)
	if end < 0 {
		return "", text[1:]
	}
	content, err := strconv.Unquote(text[:end+1])
	if err != nil && json.Unmarshal([]byte(text[:end+1]), &content) != nil {
		content = text[1:end]
	}
	return content, text[end+1:]
}

// cutCell is cutQuoted for CSV, which doubles quotes. The cell may go on in the next line, after the entry's own line break.
func cutCell(text string) (content, rest string) {
	var parts []string
	for strings.HasPrefix(text, `"`) {
		var part string
		part, text, _ = strings.Cut(text[1:], `"`)
		parts = append(parts, part)
	}
	return strings.Join(parts, `"`), text
}

// closingQuote returns the position of the quote that closes the one at the beginning of a text, or -1.
func closingQuote(text string) int {
	for i := 1; i < len(text) && text[i] != '\n'; i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i
		}
	}
	return -1
}
