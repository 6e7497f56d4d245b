// Package nginxconf reads the configuration of nginx: its syntax, its includes, and the output of nginx -T.
// It does not know what directives mean.
package nginxconf

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

const (
	// MaxDepth is the deepest nesting of blocks and includes. Real configurations stay below 10.
	MaxDepth = 100

	// MaxDirectives is the highest number of directives. A file counts each time it is included.
	MaxDirectives = 2_000_000

	// maxArgs keeps the arguments of a directive so few that adding one cannot exhaust the memory in one step.
	maxArgs = 1_000_000
)

var (
	errTooDeep = fmt.Errorf("blocks and includes are nested more than %d levels deep", MaxDepth)
	errTooMany = fmt.Errorf("the configuration has more than %d directives: import it in parts", MaxDirectives)
)

// Directive is a statement, or an entry of a block such as map.
type Directive struct {
	Name  string
	Args  []string     // without quotes and escapes
	Block []*Directive // nil without braces
	Lua   string       // the code of a directive such as access_by_lua_block
	File  string
	Line  int
}

// Arg returns an argument, or "" if there are fewer.
func (d *Directive) Arg(i int) string {
	if i < len(d.Args) {
		return d.Args[i]
	}
	return ""
}

// String returns the name and the arguments.
func (d *Directive) String() string {
	return strings.Join(append([]string{d.Name}, d.Args...), " ")
}

// Parse returns the directives of one file. It does not follow includes.
func Parse(f textfile.File) ([]*Directive, error) {
	p := parser{file: f.Path, rest: string(f.Text), line: 1}
	all, err := p.block(nil, 0)
	if err != nil {
		return nil, fmt.Errorf("%s:%d: %w", f.Path, p.line, err)
	}
	return all, nil
}

// parser splits a text into words by the rules of nginx.
type parser struct {
	file       string
	rest       string // not yet read
	line       int
	directives int
}

const space = " \t\r\n"

// take consumes n bytes.
func (p *parser) take(n int) string {
	text := p.rest[:n]
	p.rest = p.rest[n:]
	p.line += strings.Count(text, "\n")
	return text
}

// skip consumes spaces and comments.
func (p *parser) skip() {
	for {
		p.take(len(p.rest) - len(strings.TrimLeft(p.rest, space)))
		if !strings.HasPrefix(p.rest, "#") {
			return
		}
		p.take(lineLength(p.rest))
	}
}

func lineLength(text string) int {
	line, _, _ := strings.Cut(text, "\n")
	return len(line)
}

// block reads the directives inside outer, or those of the file if outer is nil.
func (p *parser) block(outer *Directive, depth int) ([]*Directive, error) {
	if depth > MaxDepth {
		return nil, errTooDeep
	}
	all := []*Directive{}
	for {
		p.skip()
		switch {
		case p.rest == "" && outer == nil:
			return all, nil
		case p.rest == "":
			return nil, fmt.Errorf(`the block of line %d has no end: add "}"`, outer.Line)
		case p.rest[0] == '}' && outer != nil:
			p.take(1)
			return all, nil
		case strings.ContainsAny(p.rest[:1], ";{}"):
			return nil, fmt.Errorf("unexpected %q: remove it", p.rest[:1])
		case strings.HasPrefix(p.rest, "```"):
			return nil, errors.New("this is a Markdown fence: remove it")
		}
		d, err := p.directive(depth)
		if err != nil {
			return nil, err
		}
		all = append(all, d)
	}
}

func (p *parser) directive(depth int) (d *Directive, err error) {
	p.directives++
	if p.directives > MaxDirectives {
		return nil, errTooMany
	}
	d = &Directive{File: p.file, Line: p.line}
	if d.Name, err = p.word(); err != nil {
		return nil, err
	}
	for {
		p.skip()
		switch {
		case p.rest == "" || p.rest[0] == '}':
			p.line = d.Line
			return nil, errors.New(`this directive has no end: add ";"`)
		case p.rest[0] == ';':
			p.take(1)
			return d, nil
		case p.rest[0] == '{' && strings.HasSuffix(d.Name, "_by_lua_block"):
			d.Lua, err = p.lua()
			return d, err
		case p.rest[0] == '{':
			p.take(1)
			d.Block, err = p.block(d, depth+1)
			return d, err
		}
		arg, err := p.word()
		if err != nil {
			return nil, err
		}
		if len(d.Args) == maxArgs {
			p.line = d.Line
			return nil, fmt.Errorf("this directive has more than %d arguments: split it", maxArgs)
		}
		d.Args = append(d.Args, arg)
	}
}

// unescape keeps the backslash before other characters, for regular expressions.
var unescape = strings.NewReplacer(`\"`, `"`, `\'`, `'`, `\\`, `\`, `\t`, "\t", `\r`, "\r", `\n`, "\n")

func (p *parser) word() (string, error) {
	if p.rest[0] == '"' || p.rest[0] == '\'' {
		n := quotedLength(p.rest)
		if n < 0 {
			return "", errors.New("this string has no end: add its closing quote")
		}
		return unescape.Replace(p.take(n)[1 : n-1]), nil
	}
	// Inside a word, quotes, "#" and "}" are ordinary characters, and so is the brace of ${name}.
	n := 0
	for ; n < len(p.rest); n++ {
		c := p.rest[n]
		if c == '\\' {
			n++
		} else if strings.IndexByte(space+";", c) >= 0 || c == '{' && p.rest[n-1] != '$' {
			break
		}
	}
	word := p.take(min(n, len(p.rest)))
	switch {
	case strings.ContainsRune(word, '\u00a0'):
		return "", errors.New("this line has a no-break space: replace it by a plain space")
	case strings.HasPrefix(word, "“") || strings.HasPrefix(word, "‘"):
		return "", errors.New("this line has typographic quotes: replace them by plain ones")
	case strings.ContainsRune(word, 0):
		return "", errors.New("this line has zero bytes, like UTF-16: save the file as UTF-8")
	}
	return unescape.Replace(word), nil
}

// quotedLength returns the length of the string that text begins with, including its quotes, or -1.
func quotedLength(text string) int {
	for n := 1; n < len(text); n++ {
		switch text[n] {
		case '\\':
			n++
		case text[0]:
			return n + 1
		}
	}
	return -1
}

// longBracket begins a long string or a long comment of Lua.
var longBracket = regexp.MustCompile(`^(?:--)?\[(=*)\[`)

// lua reads a block of Lua, and returns its code. Braces in its strings and comments do not count.
func (p *parser) lua() (string, error) {
	for n, depth := 0, 0; n < len(p.rest); {
		switch p.rest[n] {
		case '{':
			depth++
		case '}':
			depth--
			if depth == 0 {
				return p.take(n + 1)[1:n], nil
			}
		}
		length := luaLength(p.rest[n:])
		if length < 0 {
			break
		}
		n += length
	}
	return "", errors.New(`this block of Lua has no end: close its strings, and add "}"`)
}

// luaLength returns the length of the string or comment that code begins with, or -1 if that has no end.
// For anything else it returns 1.
func luaLength(code string) int {
	switch code[0] {
	case '"', '\'':
		return quotedLength(code)
	case '[', '-':
		if open := longBracket.FindStringSubmatch(code); open != nil {
			end := "]" + open[1] + "]"
			if i := strings.Index(code, end); i >= 0 {
				return i + len(end)
			}
			return -1
		}
		if strings.HasPrefix(code, "--") {
			return lineLength(code)
		}
	}
	return 1
}
