package expression_test

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/policy/expression"
	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/testkit/memory"
)

func TestMemoryIsNotUnderestimated(t *testing.T) {
	matches := func(pattern string) string { return "request.path.matches(r'" + pattern + "')" }
	var compiler expression.Compiler
	for _, source := range []string{
		"true",
		"request.path.startsWith('/team-1/')",
		"request.path == '" + strings.Repeat("\U0001D11E", 1000) + "'",
		"request.path in [" + strings.Repeat("'',", 300) + "]",
		strings.Repeat("descriptor.a == 'x' || ", 40) + "true",
		"int(request.path) > 1",
		"request.path.split('').all(a, request.path.split('').all(b, a.indexOf(b) > 0))",
		strings.Repeat("int(descriptor.a)>1||", 45) + "true",
		"int(request.path) in [" + strings.Repeat("1,", 490) + "]",
		strings.Repeat("[1].all(a,a>0)&&", 60) + "true",
		matches(`a`),
		matches(`^/api/v1/users/[^/]+/orders$`),
		matches(`^/v1/7/[\pL\pN]{1,64}$`),
		matches(`^\pL{400}$`),
		matches(`\pL{400}`),
		matches(`(?i)^(k|s|é){100}$`),
		matches(`^(\p{Lu}|\p{Ll}|\pN|\pP|\pS){1,20}$`),
		matches(`^(?:\p{Lu}a|\p{Ll}b|\pNc|\pPd|\pSe)*$`),
		matches(`^` + strings.Repeat(`(\b)`, 100) + `\pL$`),
		matches(strings.Repeat(`[\pL\pN]`, 100)),
		matches(strings.Repeat(`[\pL\PL\pL\pL\pL]x`, 40)),
		matches(strings.Repeat(`[a-c]x`, 150)),
		`matches(request.path, r'^[\pL\pN]{1,64}$')`,
	} {
		first, err := compiler.Bool(source)
		if err != nil {
			t.Fatal(err)
		}
		all := make([]*expression.Bool, 1+(64<<10)/first.Size().Memory)
		before := memory.Live()
		for i := range all {
			all[i], _ = compiler.Bool(source)
		}
		heap := (memory.Live() - before) / int64(len(all))
		runtime.KeepAlive([]any{all, first})
		if first.Size().Memory < heap {
			t.Errorf("%.50s: the estimate is %d bytes, but the heap has grown by %d", source, first.Size().Memory, heap)
		}
		if dry, err := (&expression.Compiler{DryRun: true}).Bool(source); err != nil || dry.Size() != first.Size() {
			t.Errorf("%.50s: a dry run has the size %+v and the error %v, want %+v", source, dry.Size(), err, first.Size())
		}
	}
}

func TestADryRunDoesNotSpendTheMemory(t *testing.T) {
	compiler := expression.Compiler{DryRun: true}
	for _, pattern := range []string{`^[\pL\pN]{1,250}$`, "(" + strings.Repeat(".", 900) + "){1000}"} {
		for _, format := range []string{"request.path.matches(r'%s')", "matches(request.path, r'%s')"} {
			spent := memory.Allocated(func() { _, _ = compiler.Bool(fmt.Sprintf(format, pattern)) })
			if spent.Bytes > 1<<20 {
				t.Errorf("%.30s: a dry run has allocated %d bytes, want less than 1 MiB", pattern, spent.Bytes)
			}
		}
	}
}

// The time to compile these used to double with each level.
func TestNestedChoicesCompile(t *testing.T) {
	for _, format := range []string{"(%s?1:2)==1", "(%s?'':'a')==request.host"} {
		source := "true"
		for range 30 {
			source = fmt.Sprintf(format, source)
		}
		if _, err := new(expression.Compiler).Bool(source); err != nil {
			t.Error(err)
		}
	}
}

// The prefix of a pattern must not change what it matches.
func FuzzPattern(f *testing.F) {
	for _, seed := range [][2]string{{`^/a/b+$`, "/a/bb"}, {`(?i)^ab`, "AB"}, {`^a\x{FFFD}`, "a\xff"}, {`^ab|c`, "xc"}, {`(?m)^a`, "b\na"}, {`^ab*`, "a"}, {`^(a*)*$`, ""}} {
		f.Add(seed[0], seed[1])
	}
	var compiler expression.Compiler
	f.Fuzz(func(t *testing.T, pattern, text string) {
		if strings.ContainsAny(pattern, "'\r\n") || len(text) > 100 {
			return
		}
		for _, format := range []string{"request.path.matches(r'%s')", "matches(request.path, r'%s')"} {
			e, err := compiler.Bool(fmt.Sprintf(format, pattern))
			if err != nil {
				return
			}
			got, err := e.Eval(&expression.Input{HTTP: &request.HTTP{Path: text}, Budget: new(expression.Budget)})
			if want := regexp.MustCompile(pattern).MatchString(text); got != want || err != nil {
				t.Errorf("%s on %q is %v, %v, want %v", e.Source(), text, got, err, want)
			}
		}
	})
}
