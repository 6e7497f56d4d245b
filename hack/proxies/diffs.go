package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// hunk replaces some lines of a file.
type hunk struct{ before, after string }

// diffs are the changes that a page of the manual shows, by the name of the file.
type diffs map[string][]hunk

const diffsPage = "docs/proxies/credentials.md"

var diffBlock = regexp.MustCompile("(?s)```diff\n(.*?)```")

// readDiffs returns the diffs of diffsPage, so the lines that are checked are those that readers copy.
func readDiffs(config string) (diffs, error) {
	page, err := os.ReadFile(filepath.Join(config, "../..", diffsPage))
	if err != nil {
		return nil, err
	}
	return parseDiffs(page)
}

// diffs returns those that go with the proxy's files.
func (p proxy) diffs(config string) (diffs, error) {
	if p.release == "" {
		return readDiffs(config)
	}
	page, err := exec.Command("git", "show", p.release+":"+diffsPage).Output()
	if err != nil {
		return nil, err
	}
	return parseDiffs(page)
}

func parseDiffs(page []byte) (diffs, error) {
	all := diffs{}
	file := ""
	for _, block := range diffBlock.FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(block[1]) {
			name, begins := strings.CutPrefix(line, "--- ")
			if begins {
				file = strings.TrimSpace(name)
			}
			if begins || line == "@@\n" {
				all[file] = append(all[file], hunk{})
				continue
			}
			if file == "" {
				return nil, fmt.Errorf("docs/proxies: begin the diff of %q with --- FILE", line)
			}
			h := &all[file][len(all[file])-1]
			if line[0] != '+' {
				h.before += line[1:]
			}
			if line[0] != '-' {
				h.after += line[1:]
			}
		}
	}
	return all, nil
}

// apply returns the text of a file with its changes. A new file has the text "".
func (d diffs) apply(file, text string) (string, error) {
	for _, h := range d[file] {
		if n := strings.Count(text, h.before); n != 1 {
			return "", fmt.Errorf("docs/proxies: %s has %q %d times, not once", file, h.before, n)
		}
		text = strings.Replace(text, h.before, h.after, 1)
	}
	return text, nil
}
