package accesslog

import (
	"errors"
	"fmt"
	"strings"
)

// parser counts the lines of inputs, and gives their requests to a sorter.
type parser struct {
	options *Options
	summary *Summary
	sorter  *sorter
	fields  fields

	file   int
	name   string
	number int // of the line

	names map[string]bool // of headers in the summary
}

func newParser(o *Options, summary *Summary, s *sorter) *parser {
	summary.Formats = map[Format]int64{}
	return &parser{options: o, summary: summary, sorter: s, names: map[string]bool{}}
}

func (p *parser) begin(file int, name string) { p.file, p.name, p.number = file, name, 0 }
func (p *parser) end()                        {}

func (p *parser) warn(format string, args ...any) {
	p.summary.Warnings = append(p.summary.Warnings, Printable(p.name+" "+fmt.Sprintf(format, args...)))
}

func (p *parser) parse(line string) error {
	p.number++
	if line = strings.TrimSpace(strings.TrimPrefix(line, "\ufeff")); line == "" {
		return nil
	}
	f := &p.fields
	f.reset()
	if err := f.parseCombined(line); errors.Is(err, errMessage) {
		p.summary.Messages++
		return nil
	} else if err != nil {
		p.summary.addUnreadable(p.name, p.number, err.Error(), line)
		return nil
	}
	f.trust(p.options.TrustedHops)
	s := p.summary
	s.Requests++
	s.Formats[f.format]++
	s.WholeSeconds = s.WholeSeconds || f.whole
	s.Has.Method, s.Has.Path, s.Has.Query, s.Has.Source, s.Has.Status = true, true, true, true, true
	s.Has.Host = s.Has.Host || f.host != ""
	for _, h := range f.headers {
		if !p.names[h.Name] && len(p.names) < maxHeaderNames {
			name := strings.Clone(h.Name)
			p.names[name], s.Has.Headers = true, append(s.Has.Headers, name)
		}
	}
	return p.sorter.add(f, int32(p.file), p.file, p.number)
}
