package source

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	yamlv3 "go.yaml.in/yaml/v3"
)

// This file corrects the usual slips in the YAML of a policy. The errors of the parser and of the schema don't say what to write.

// slip is a part of a line that is wrong, and the function that corrects it. The pattern's first group stays as it is.
type slip struct {
	pattern *regexp.Regexp
	correct func(groups []string) string
}

// expressionSlips are expressions that YAML cannot read without quotes.
func expressionSlips() []slip {
	quoted := func(g []string) string { return strconv.Quote(strings.TrimSpace(g[0])) }
	return []slip{
		{regexp.MustCompile(`(\b(?:key|when): *)\[((?:[^\[\]]|\[[^\[\]]*\])*)\]`), func(g []string) string { return quotedList(g[0]) }},
		{regexp.MustCompile(`^([ -]*(?:key|when): +)([^\["].*)$`), func(g []string) string { return "[" + quoted(g) + "]" }},
		{regexp.MustCompile(`^([ -]*(?:cost|slot): +)([^"].*)$`), quoted},
		{regexp.MustCompile(`^( *- +)((?:[!'(]|(?:request|source|route)\.|jwt|descriptor).*)$`), quoted},
	}
}

// valueSlips are values that YAML reads with another type than the schema needs.
func valueSlips() []slip {
	return append([]slip{
		{regexp.MustCompile(`(\b(?:per|ban|timeout): +)(\d+)( *[,}#]| *$)`), func(g []string) string { return g[0] + "s" + g[1] }},
		{regexp.MustCompile(`(\brate: +)["']?(\d+) ?r?(?:/| per ) ?(\d*)([smhd])[a-z]*["']?`), func(g []string) string { return rateOf(g[0], g[1], g[2]) }},
		{regexp.MustCompile(`(\brate: +)(\d+)( *[,}#]| *$)`), func(g []string) string { return rateOf(g[0], "", "s") + g[1] }},
		{regexp.MustCompile(`(\binFlight: +)(\d+)( *[,}#]| *$)`), func(g []string) string { return "{requests: " + g[0] + ", timeout: 1m}" + g[1] }},
		{regexp.MustCompile(`(\bcost: +)(\d+)( *[,}#]| *$)`), func(g []string) string { return strconv.Quote(g[0]) + g[1] }},
		{regexp.MustCompile(`(\b(?:key|when): +)("[^"]*")`), func(g []string) string { return "[" + g[0] + "]" }},
		{regexp.MustCompile(`([{,] *(?:key|when): +)([a-z][\w.]*)( *[,}])`), func(g []string) string { return "[" + strconv.Quote(g[0]) + "]" + g[1] }},
	}, expressionSlips()[1])
}

func rateOf(requests, number, unit string) string {
	if number == "" {
		number = "1"
	}
	if days, err := strconv.Atoi(number); unit == "d" && err == nil {
		number = strconv.Itoa(24 * days)
		unit = "h"
	}
	return fmt.Sprintf("{requests: %s, per: %s%s}", requests, number, unit)
}

// quotedList returns a list in which each expression has quotes.
func quotedList(inside string) string {
	var items []string
	depth := 0
	quote := rune(0)
	start := 0
	for i, c := range inside + "," {
		switch {
		case c == quote:
			quote = 0
		case quote != 0:
		case c == '\'' || c == '"':
			quote = c
		case c == '[' || c == '(':
			depth++
		case c == ']' || c == ')':
			depth--
		case c == ',' && depth == 0:
			item := strings.TrimSpace(inside[start:i])
			if _, err := strconv.Unquote(item); err != nil || item[0] != '"' {
				item = strconv.Quote(item)
			}
			items = append(items, item)
			start = i + 1
		}
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// correctSyntax returns the corrected lines of a document that is not valid YAML, or nil if they would not make it valid.
func correctSyntax(text []byte) error {
	isValid := func(text string) bool { return yamlv3.Unmarshal([]byte(text), new(any)) == nil }
	corrected, advice := correct(text, expressionSlips(), func(line string) bool { return !isValid(line) })
	if !isValid(corrected) {
		return nil
	}
	return advice
}

// correctValues returns the corrected lines of a document that the schema has rejected, or nil.
func correctValues(text []byte) error {
	_, advice := correct(text, valueSlips(), func(line string) bool { return !strings.HasPrefix(strings.TrimSpace(line), "#") })
	return advice
}

// correct applies the slips to the suspect lines. It returns the new text, and an error for each changed line.
func correct(text []byte, slips []slip, isSuspect func(line string) bool) (string, error) {
	const maxLine, maxAdvice = 2000, 10
	var advice []error
	lines := strings.Split(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n")
	for i, line := range lines {
		for _, s := range slips {
			if len(line) <= maxLine && s.pattern.MatchString(lines[i]) && isSuspect(lines[i]) {
				lines[i] = s.pattern.ReplaceAllStringFunc(lines[i], func(part string) string {
					groups := s.pattern.FindStringSubmatch(part)
					return groups[1] + s.correct(groups[2:])
				})
			}
		}
		if lines[i] != line && len(advice) < maxAdvice {
			advice = append(advice, fmt.Errorf("line %d: write: %s", i+1, strings.TrimSpace(lines[i])))
		}
	}
	return strings.Join(lines, "\n"), errors.Join(advice...)
}
