package accesslog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const (
	// sampledLines is the number of lines at the beginning of a file that are searched for a heading and for names of fields.
	sampledLines = 100

	maxNames      = 200
	maxNameLength = 100 // bytes
)

// names are the names of the fields in a log, in their order. They help the user to write a map of fields.
type names []string

func (n *names) add(name string) {
	if name != "" && len(name) <= maxNameLength && len(*n) < maxNames && !slices.Contains(*n, name) {
		*n = append(*n, strings.Clone(name))
	}
}

// addLine adds the members of a line of JSON, or the columns of the first heading.
func (n *names) addLine(line string) {
	object := line
	if !isJSON(object) {
		object = afterPrefix(line)
	}
	var members []string
	s := scanner{text: object, scratch: new([]byte), hexEscapes: true}
	s.walk(new([]byte), func(name, _ string) {
		if len(members) < maxNames {
			members = append(members, strings.Clone(name))
		}
	})
	if !s.complete() {
		members, _ = heading(line)
		if len(members) <= len(*n) || slices.ContainsFunc(members, isData) {
			return
		}
		*n = nil // they were from a title above the heading
	}
	for _, name := range members {
		n.add(name)
	}
}

// isData reports whether a cell is unlikely to be the name of a column. Advice lists the names, and must not show a client's key.
func isData(cell string) bool {
	return cell != "" && isDigit(cell[0]) || strings.ContainsAny(cell, `:/="`)
}

func listNames(all []string) string {
	return Printable(strings.Join(slices.DeleteFunc(slices.Clone(all), func(name string) bool { return name == "" }), ", "))
}

// usualNames has the endings of the names that exports give each value, the likeliest first. They are in lower case and without
// punctuation, and ^ stands for the beginning. They only fill in an example: a guess is never used to read a log.
var usualNames = []struct {
	value, endings string
	needed         bool // the example has the value even without a guess
}{
	{"time", "starttimestamp starttime startutc requestcreationtime requesttimestamp requeststart requestedat requesttimeepoch timeiso8601 timelocal ^timestamp timestamp ^time ^ts datetime ^date", true},
	{"client", "clientip remoteaddr remoteaddress remoteip sourceip clientaddress ^ip ^client", true},
	{"request", "^request", false},
	{"method", "method ^verb", false},
	{"host", "requesthost httphost authority urldomain ^host", false},
	{"path", "requesturi urloriginal requesturl ^url ^uri path", false},
	{"status", "edgeresponsestatus statuscode responsecode ^status requeststatus", false},
	{"header.user-agent", "useragent useragentoriginal", false},
	{"header." + forwardedFor, "forwardedfor", false},
}

// exampleFlags returns the flags that probably read a log with these names. It avoids the times that a collector may have added.
func (n names) exampleFlags() string {
	var flags []string
	original := slices.DeleteFunc(slices.Clone(n), func(name string) bool { return name == "@timestamp" || isIngestionTime(name) })
	for _, usual := range usualNames {
		name := cmp.Or(original.endingWith(usual.endings), n.endingWith(usual.endings))
		if usual.value == "time" && slices.Contains(n, "requestTime") { // of AWS API Gateway; nginx's request_time is a duration
			name = "requestTime"
		}
		switch {
		case strings.ContainsFunc(name, func(r rune) bool { return !isWordRune(r) && !strings.ContainsRune("@._-", r) }):
			flags = append(flags, "--field '"+usual.value+"="+strings.ReplaceAll(name, "'", `'\''`)+"'")
		case name != "":
			flags = append(flags, "--field "+usual.value+"="+name)
		case usual.needed:
			flags = append(flags, "--field "+usual.value+"=FIELD")
		}
	}
	return strings.Join(flags, " ")
}

// isIngestionTime reports whether a field seems to say when a log store has received the line.
var isIngestionTime = regexp.MustCompile(`(?i)^@?(received?|observed|collected|indexed)[_.]?(time|at)|ingest(ed|ion|[_.]?time)`).MatchString

// checkTimeField warns if the user has named such a field as the time of the requests.
func (p *parser) checkTimeField() {
	if p.fields.custom == nil || p.file > 0 {
		return
	}
	for _, f := range p.fields.custom.fields {
		if f.isTime() && isIngestionTime(f.name) {
			p.warn("is read by %s, which seems to be the time of ingestion. Its batches look like bursts, so name the time of the request", f.name)
		}
	}
}

// endingWith returns the first name with the first of some endings that any name has, or "".
func (n names) endingWith(endings string) string {
	for ending := range strings.FieldsSeq(endings) {
		for _, name := range n {
			letters := strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return !isWordRune(r) })
			if strings.HasSuffix("^"+strings.Join(letters, ""), ending) {
				return name
			}
		}
	}
	return ""
}

func isWordRune(r rune) bool { return r < 0x80 && (isLetter(byte(r)) || isDigit(byte(r))) }

// advise says how to read the current input, which was not understood.
func (p *parser) advise() {
	switch found := p.fields.found; {
	case p.spread:
		p.warn("seems to be one JSON document. Write one request on each line, for example with jq -c '.[]'")
	case len(found) == 0 || p.fields.custom != nil:
	default: // no full stop follows the flags, so that they can be copied
		p.recorder.Warnings = append(p.recorder.Warnings, Printable(fmt.Sprintf("%s has the fields %s. Name those that your limits need, for example: %s",
			p.name, listNames(found), found.exampleFlags())))
	}
}

// checkMatched returns an error if no line of any input had one of the mapped fields. Call it after the last input.
func (p *parser) checkMatched(inputs []input) error {
	i := slices.Index(p.fields.matched, false)
	if i < 0 || p.recorder.Requests+p.recorder.Messages+p.recorder.Unreadable == 0 {
		return nil
	}
	where := Printable(inputs[0].name)
	if len(inputs) > 1 {
		where += " or the other logs"
	}
	advice := "write one of " + listNames(p.fields.found)
	switch {
	case len(p.fields.found) > 0:
	case p.fields.custom.format == HAProxy:
		advice = `add "capture request header NAME len 128" to HAProxy's frontend`
	default:
		advice = "--field needs CSV with a heading, or one JSON object on each line, as jq -c '.[]' writes"
	}
	if p.fields.custom.format == Mapped && !slices.Contains(p.fields.matched, true) { // a CSV heading counts only if it has the time
		i = slices.IndexFunc(p.fields.custom.fields, field.isTime)
	}
	return fmt.Errorf("--field %s: no line of %s has that field: %s", p.options.Fields[i], where, advice)
}
