package expression

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"strings"
	"unicode/utf8"
)

// maxPattern is the maximum size of a regular expression, in instructions of its program.
const maxPattern = 512

// pattern is a regular expression with bounds on its memory and its time.
type pattern struct {
	regexp *regexp.Regexp // nil in the result of parsePattern
	prefix string         // every text that matches begins with it
	memory int64          // bytes after regexp.Compile

	// A match visits each instruction at most once for each position in the text. Bounded counts the visits of
	// instructions that are within some distance of the beginning, and perByte the other instructions.
	instructions, bounded, perByte int64
}

// parsePattern checks and measures a regular expression. It takes little memory, whatever the result would take.
func parsePattern(source string) (*pattern, error) {
	tree, err := syntax.Parse(source, syntax.Perl)
	if err != nil {
		return nil, err
	}
	if n := expandedSize(tree); n > 16*maxPattern { // the program would take megabytes
		return nil, fmt.Errorf("the pattern has about %d steps: simplify it to %d or fewer", n, maxPattern)
	}
	tree = tree.Simplify()
	program, err := syntax.Compile(tree)
	if err != nil {
		return nil, err
	}
	if n := len(program.Inst); n > maxPattern {
		return nil, fmt.Errorf("the pattern has %d steps: simplify it to %d or fewer", n, maxPattern)
	}
	p := &pattern{prefix: literalPrefix(tree), memory: programMemory(program), instructions: int64(len(program.Inst))}
	start := positions{unbounded: program.StartCond()&syntax.EmptyBeginText == 0}
	p.visit(p.walk(tree, start), 1) // the instruction that reports the match
	return p, nil
}

// compilePattern returns a pattern that can match.
func compilePattern(source string) (*pattern, error) {
	p, err := parsePattern(source)
	if err == nil {
		p.regexp, err = regexp.Compile(source)
	}
	return p, err
}

// steps returns the most steps that a match of a text takes.
func (p *pattern) steps(text string) int64 {
	if !strings.HasPrefix(text, p.prefix) {
		return 0
	}
	return p.stepsFor(len(text))
}

func (p *pattern) stepsFor(bytes int) int64 {
	n := int64(bytes) + 1
	return min(p.bounded+p.perByte*n, p.instructions*n)
}

// match reports whether a text matches. Without the budget for it, the expression fails.
func (p *pattern) match(in *Input, text string) bool {
	return strings.HasPrefix(text, p.prefix) && in.spend(p.stepsFor(len(text))) && p.regexp.MatchString(text)
}

// expandedSize estimates the instructions of a pattern, without expanding its repetitions.
func expandedSize(re *syntax.Regexp) int {
	n := 0
	for _, sub := range re.Sub {
		n += expandedSize(sub)
	}
	switch re.Op {
	case syntax.OpLiteral:
		return len(re.Rune)
	case syntax.OpRepeat:
		return n * max(1, re.Min, re.Max)
	}
	return max(1, n)
}

// literalPrefix returns the text after the ^ at the beginning of a pattern, or "".
func literalPrefix(re *syntax.Regexp) string {
	if re.Op != syntax.OpConcat || len(re.Sub) < 2 || re.Sub[0].Op != syntax.OpBeginText {
		return ""
	}
	if text := re.Sub[1]; text.Op == syntax.OpLiteral && text.Flags&syntax.FoldCase == 0 {
		prefix, _, _ := strings.Cut(string(text.Rune), string(utf8.RuneError)) // that one also matches invalid bytes
		return prefix
	}
	return ""
}

// positions are the positions in a text at which a match can reach an instruction, in characters.
type positions struct {
	first, last int64
	unbounded   bool
}

func (a positions) or(b positions) positions {
	return positions{min(a.first, b.first), max(a.last, b.last), a.unbounded || b.unbounded}
}

// visit counts the visits of some instructions.
func (p *pattern) visit(at positions, instructions int) {
	if at.unbounded {
		p.perByte += int64(instructions)
	} else {
		p.bounded += int64(instructions) * (at.last - at.first + 1)
	}
}

// walk counts the visits of a simplified pattern that begins at some positions. It returns where the pattern ends.
func (p *pattern) walk(re *syntax.Regexp, at positions) positions {
	switch re.Op {
	case syntax.OpLiteral:
		n := int64(len(re.Rune))
		p.visit(at, len(re.Rune))
		return positions{at.first + n, at.last + n, at.unbounded}
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		p.visit(at, 1)
		return positions{at.first + 1, at.last + 1, at.unbounded}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			at = p.walk(sub, at)
		}
		return at
	case syntax.OpAlternate:
		p.visit(at, len(re.Sub)-1)
		end := p.walk(re.Sub[0], at)
		for _, sub := range re.Sub[1:] {
			end = end.or(p.walk(sub, at))
		}
		return end
	case syntax.OpQuest:
		p.visit(at, 1)
		return at.or(p.walk(re.Sub[0], at))
	case syntax.OpStar, syntax.OpPlus:
		at.unbounded = true
		p.visit(at, 1)
		return p.walk(re.Sub[0], at)
	case syntax.OpCapture:
		end := p.walk(re.Sub[0], at)
		p.visit(at, 1)
		p.visit(end, 1)
		return end
	}
	p.visit(at, 1) // a test that reads no character
	return at
}

// programMemory returns an upper bound on the bytes that package regexp keeps for a program.
//
// For a pattern that begins with ^, it also keeps a one-pass program. There, each instruction has its own copy of
// all ranges of characters that can come next. So a large class that is repeated takes megabytes.
func programMemory(program *syntax.Prog) int64 {
	const (
		fixed          = 768 // the Regexp, its programs, and the pattern
		perInstruction = 96  // 40 in a slice that grows by doubling
		perClass       = 128 // the node of the parser that a short class or a literal points into
		perRune        = 4

		perCopy       = 112 // an instruction of the one-pass program, and the least for its two slices
		perCopiedRune = 8   // 4, and 4 for the target of each range, rounded up by the allocator
		perMergedRune = 12  // the same in slices that grow by doubling
	)
	total := fixed + perInstruction*int64(len(program.Inst))
	allRunes := int64(0)
	classes := map[*rune]bool{} // repetitions share them
	for i := range program.Inst {
		if in := &program.Inst[i]; len(in.Rune) > 0 && !classes[&in.Rune[0]] {
			classes[&in.Rune[0]] = true
			total += perClass + perRune*int64(cap(in.Rune)) // the parser keeps the room of ranges that it has merged
			allRunes += runesOf(in)
		}
	}
	if start := &program.Inst[program.Start]; start.Op != syntax.InstEmptyWidth || syntax.EmptyOp(start.Arg)&syntax.EmptyBeginText == 0 {
		return total
	}
	next := nextRunes{program, allRunes, map[uint32]int64{}}
	for i := range program.Inst {
		perRune := int64(perCopiedRune)
		if program.Inst[i].Op == syntax.InstAlt {
			perRune = perMergedRune
		}
		total += perCopy + perRune*next.at(uint32(i))
	}
	return total
}

// runesOf returns the number of bounds in the ranges of an instruction that reads a character.
func runesOf(in *syntax.Inst) int64 {
	const mostCases = 4 // of one letter
	if len(in.Rune) == 1 && syntax.Flags(in.Arg)&syntax.FoldCase != 0 {
		return 2 * mostCases
	}
	return int64(max(2, len(in.Rune)))
}

// nextRunes bounds the ranges of the characters that can come next at each instruction.
type nextRunes struct {
	program *syntax.Prog
	most    int64 // the ranges of a one-pass program do not overlap, so they have each class at most once
	known   map[uint32]int64
}

func (n nextRunes) at(pc uint32) int64 {
	runes, ok := n.known[pc]
	if ok {
		return runes
	}
	n.known[pc] = n.most // for a loop that reads no character
	switch in := &n.program.Inst[pc]; in.Op {
	case syntax.InstMatch, syntax.InstFail:
	case syntax.InstAlt, syntax.InstAltMatch:
		runes = min(n.most, n.at(in.Out)+n.at(in.Arg))
	case syntax.InstCapture, syntax.InstNop, syntax.InstEmptyWidth:
		runes = n.at(in.Out)
	default:
		runes = runesOf(in)
	}
	n.known[pc] = runes
	return runes
}
