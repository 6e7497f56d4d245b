package main

import (
	"slices"
	"strings"
)

// leadingFlags may come before the command, as in kubectl. Each takes a value, so the position of the command is certain.
var leadingFlags = []string{"-n", "--namespace", "--context", "--kubeconfig"}

// leadingFlagLength returns the number of arguments that a leading flag and its value occupy, or 0 for any other argument.
func leadingFlagLength(arg string) int {
	name, _, _ := strings.Cut(arg, "=")
	switch {
	case slices.Contains(leadingFlags, arg):
		return 2
	case slices.Contains(leadingFlags, name), strings.HasPrefix(arg, "-n"): // --context=prod, -nshop
		return 1
	}
	return 0
}

// cutLeadingFlags splits a command line before its command.
func cutLeadingFlags(args []string) (flags, rest []string) {
	end := 0
	for end < len(args) && leadingFlagLength(args[end]) > 0 {
		end += leadingFlagLength(args[end])
	}
	end = min(end, len(args)) // the last flag may lack its value
	return args[:end], args[end:]
}

// moveCommandFirst turns "-n shop top web" into "top -n shop web", because each command declares its own flags.
func moveCommandFirst(args []string) []string {
	flags, rest := cutLeadingFlags(args)
	if len(rest) == 0 {
		return args
	}
	return slices.Concat(rest[:1], flags, rest[1:])
}

// wordsToComplete is moveCommandFirst for an unfinished line. Cobra completes the last word, so that word must stay last.
func wordsToComplete(words []string) []string {
	if _, rest := cutLeadingFlags(words); len(rest) == 1 {
		return rest
	}
	return moveCommandFirst(words)
}
