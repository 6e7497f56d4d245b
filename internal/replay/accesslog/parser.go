package accesslog

import (
	"errors"
	"fmt"
	"strings"
)

const (
	// maxStreams is the highest number of files and pods that are told apart. Further pods count as their file.
	maxStreams = 10_000

	// kubectlTail is the number of lines that kubectl logs prints of each pod if it has a selector.
	kubectlTail = 10
)

// stream is the lines of one pod in one input, or those without a pod.
type stream struct {
	number int32
	lines  int
}

// lineCounts are the lines of one input, apart from the messages that only a proxy writes.
type lineCounts struct {
	requests, notes, unreadable int64
	missed                      int64 // unreadable lines that seem to be requests
}

// doubt says why the input may have many more requests than were read, or returns "". One missed line is normal, because a
// copy of a log can end anywhere.
func (c lineCounts) doubt() string {
	switch {
	case c.requests == 0 && c.notes+c.unreadable > 0:
		return fmt.Sprintf("has no request in a known format (unreadable lines: %d, other messages in JSON: %d)", c.unreadable, c.notes)
	case c.unreadable > c.requests:
		return fmt.Sprintf("has more unreadable lines (%d) than requests (%d)", c.unreadable, c.requests)
	case c.missed > 1 && many(c.missed, c.missed+c.requests):
		return fmt.Sprintf("has %d unreadable lines that seem to be requests, beside %d readable ones", c.missed, c.requests)
	}
	return ""
}

// parser removes the prefixes of lines, counts the lines, and gives their requests to a sorter.
type parser struct {
	options  *Options
	recorder recorder
	sorter   *sorter
	fields   fields
	copies   copies
	streams  int32 // so far
	files    int   // in all

	// The other fields are about the current input.
	file    int
	name    string
	number  int // of the line
	counted lineCounts
	plain   *stream
	pods    map[string]*stream
	partial [2][]byte // the beginning of a line that the container runtime has split, for stdout and stderr
	table   table
	spread  bool // the input begins like JSON that is not one object on each line
}

func newParser(o *Options, files int, summary *Summary, s *sorter) *parser {
	summary.Formats = map[Format]int64{}
	summary.TrustedHops = o.TrustedHops
	return &parser{options: o, files: files, recorder: recorder{Summary: summary, headers: map[string]string{}}, sorter: s}
}

func (p *parser) begin(file int, name string) {
	p.file = file
	p.name = name
	p.number = 0
	p.counted = lineCounts{}
	p.plain = nil
	p.pods = map[string]*stream{}
	p.table = table{}
	p.spread = false
	p.fields.fractions = false
	p.fields.columns = nil
	if p.fields.custom == nil {
		p.fields.found = nil
	}
}

func (p *parser) end() {
	for i, text := range p.partial {
		if len(text) >= maxLine {
			p.unreadable(errLongLine.Error(), view(text))
		} else if len(text) > 0 {
			p.unreadable(errCut.Error(), view(text))
		}
		p.partial[i] = text[:0]
	}
	if p.table.lines > 0 {
		p.unreadable(errCut.Error(), view(p.table.open))
	}
	if doubt := p.counted.doubt(); doubt != "" {
		p.recorder.Doubts = append(p.recorder.Doubts, Printable(p.name+" "+doubt+"."))
		p.advise()
	} else if p.counted.requests == 0 && p.files > 1 {
		p.warn("has no request")
	}
	if original := p.copies.end(p.name); original != "" {
		p.warn("begins with the same requests as %s. If it is a copy, name only one of them, or their requests count twice", original)
	}
	p.checkTimeField()
	longest := 0
	for _, s := range p.pods {
		longest = max(longest, s.lines)
	}
	if longest == kubectlTail {
		p.warn("has only %d lines of each pod: add --tail=-1 to kubectl logs", kubectlTail)
	}
}

func (p *parser) unreadable(reason, line string) {
	p.counted.unreadable++
	if mentionsRequest(line) {
		p.counted.missed++
	}
	p.recorder.addUnreadable(p.name, p.number, reason, line)
}

func (p *parser) warn(format string, args ...any) {
	p.recorder.Warnings = append(p.recorder.Warnings, Printable(p.name+" "+fmt.Sprintf(format, args...)+"."))
}

// parse reads the next line of the input.
func (p *parser) parse(line string) error {
	p.number++
	if len(line) >= maxLine {
		p.unreadable(errLongLine.Error(), line)
		return nil
	}
	line = strings.TrimLeft(line, "\x00")                               // left by a crash, or by logrotate's copytruncate
	line = strings.TrimSuffix(strings.TrimPrefix(line, "\ufeff"), "\r") // concatenated files have several marks
	if p.table.columns != nil {
		return p.parseRow(line)
	}
	if custom := p.fields.custom; p.number <= sampledLines && custom != nil && custom.format == Mapped {
		if found, err := p.setHeading(line); found || err != nil {
			return err
		}
	}
	pod, line := cutPod(line)
	s := p.streamOf(pod)
	s.lines++
	part, wrapped := p.fields.unwrap(line)
	line = part.text
	if wrapped {
		joined := &p.partial[part.output]
		*joined = append(*joined, part.text[:min(len(part.text), maxLine-len(*joined))]...)
		if !part.last {
			return nil
		}
		line = view(*joined)
		*joined = (*joined)[:0]
	}
	if len(line) >= maxLine {
		p.unreadable(errLongLine.Error(), line)
		return nil
	}
	line = strings.TrimSpace(line)
	if line == "" {
		return nil
	}
	if columns, ok := strings.CutPrefix(line, cloudFrontHeading); ok {
		p.fields.columns = strings.Fields(strings.Clone(columns))
	}
	err := p.fields.parse(line)
	if p.number <= sampledLines {
		p.sample(err, line)
	}
	return p.count(err, line, s)
}

// sample notes what the user needs to know to write or correct a map of fields. Err is the result of parsing the line.
func (p *parser) sample(err error, line string) {
	if p.number == 1 {
		p.spread = line == "[" || line == "{" || strings.HasPrefix(line, "[{")
	}
	if err != nil && !errors.Is(err, errMessage) || p.fields.custom != nil && isJSON(line) || p.fields.format == Mapped {
		p.fields.found.addLine(line)
	}
}

// count adds a line to the summary, and its request to the sorter. Err is the result of parsing the line.
func (p *parser) count(err error, line string, s *stream) error {
	f := &p.fields
	switch {
	case err == nil && p.options.Format != "" && f.format != p.options.Format:
		p.unreadable("the line has the format "+string(f.format)+", not "+string(p.options.Format), line)
	case err == nil:
		p.recorder.addHopsLeft(f.trust(p.options.TrustedHops))
		p.counted.requests++
		p.recorder.addRequest(f)
		p.copies.addRequest(line)
		return p.sorter.add(f, s.number, p.file, p.number)
	case errors.Is(err, errNote):
		p.counted.notes++
		p.recorder.Messages++
	case errors.Is(err, errMessage):
		p.recorder.Messages++
	default:
		p.unreadable(err.Error(), line)
	}
	return nil
}

func (p *parser) streamOf(pod string) *stream {
	if pod != "" {
		if s := p.pods[pod]; s != nil {
			return s
		}
		if p.streams < maxStreams {
			s := p.newStream()
			p.pods[strings.Clone(pod)] = s
			return s
		}
	}
	if p.plain == nil {
		p.plain = p.newStream()
	}
	return p.plain
}

func (p *parser) newStream() *stream {
	p.streams++
	return &stream{number: p.streams}
}
