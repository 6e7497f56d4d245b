// Package guide runs the commands of a tutorial, as a reader would paste them.
//
// A fenced block with a name after its language is a file to save. With the language diff, it is an edit of that file.
// In a block of the language console, each line that begins with "$ " is a command, and the lines below it are its output.
package guide

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// block matches a file or a session: its language, its name, and its text.
var block = regexp.MustCompile("(?ms)^```(\\w+) ?(\\S*)\n(.*?)^```")

// Reader follows one page in an empty folder.
type Reader struct {
	T     *testing.T
	Stage *program.Stage // runs the commands that end in "&"
	Path  []string       // folders with programs
	Env   []string

	// Ports has pairs of a port in the page and a free one.
	Ports []string

	dir     string
	started int
	paused  bool   // the page has slept since its last command without output
	skipped string // the previous command, if it was a sleep
}

// Follow saves the files of a page and runs its commands. The folder begins with a copy of the given files.
func (r *Reader) Follow(page string, files ...string) {
	r.dir = r.T.TempDir()
	path := strings.Join(r.Path, string(filepath.ListSeparator)) + string(filepath.ListSeparator) + os.Getenv("PATH")
	r.Env = append(r.Env, "PATH="+path, program.NoDefaultStorage)
	for _, file := range files {
		r.save(filepath.Base(file), r.read(file))
	}
	commands := 0
	for _, b := range block.FindAllStringSubmatch(r.read(page), -1) {
		if name := b[2]; name != "" {
			text := b[3]
			if b[1] == "diff" {
				text = r.edited(name, text)
			}
			r.save(name, text)
			continue
		}
		for _, step := range strings.Split("\n"+b[3], "\n$ ")[1:] {
			command, want, _ := strings.Cut(step, "\n")
			r.run(command, want)
			commands++
		}
	}
	if commands == 0 {
		r.T.Errorf("%s has no command", page)
	}
}

func (r *Reader) read(file string) string {
	text, err := os.ReadFile(file)
	r.must(err)
	return strings.NewReplacer(r.Ports...).Replace(string(text))
}

// save replaces a file at once, because an enforcer may be watching it.
func (r *Reader) save(name, text string) {
	path := filepath.Join(r.dir, name)
	r.must(os.WriteFile(path+".new", []byte(text), 0o600))
	r.must(os.Rename(path+".new", path))
}

// edited returns the text of a saved file after an edit. Each line of the edit begins with "-", "+" or a space.
func (r *Reader) edited(name, edit string) string {
	var before, after strings.Builder
	for line := range strings.Lines(edit) {
		if line[0] != '+' {
			before.WriteString(line[1:])
		}
		if line[0] != '-' {
			after.WriteString(line[1:])
		}
	}
	text, err := os.ReadFile(filepath.Join(r.dir, name))
	r.must(err)
	if n := strings.Count(string(text), before.String()); n != 1 {
		r.T.Fatalf("%s has these lines %d times, but an edit must match once:\n%s", name, n, &before)
	}
	return strings.Replace(string(text), before.String(), after.String(), 1)
}

func (r *Reader) must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// run runs a command, which must print what the page shows, apart from spaces and the parts that an ellipsis leaves out.
// A reader may paste a whole block, so a command gets one attempt. Only a sleep allows more, and is skipped in return.
// If the command after a sleep shows no output, an attempt cannot tell whether it came too early. Such a sleep runs.
func (r *Reader) run(command, want string) {
	if r.skipped != "" && want == "" {
		_, err := r.shell(r.skipped)
		r.must(err)
	}
	r.skipped = ""
	if background, ok := strings.CutSuffix(command, " &"); ok {
		r.started++
		_, err := r.Stage.Start(fmt.Sprint("program-", r.started), r.Env, "bash", "-c", `cd "$0" && exec `+background, r.dir)
		r.must(err)
		return
	}
	if strings.HasPrefix(command, "sleep ") {
		r.paused = true
		r.skipped = command
		return
	}
	pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(withoutSpaces(want)), "…", ".*") + "$")
	attempt := func() error {
		out, err := r.shell(command)
		if err != nil || strings.Contains(out, "Warning") || want != "" && !pattern.MatchString(withoutSpaces(out)) {
			return errors.Join(err, fmt.Errorf("%s prints\n%s\nwant\n%s", command, out, want))
		}
		r.T.Logf("$ %s\n%s", command, out)
		return nil
	}
	r.paused = r.paused && want != ""
	if r.paused {
		r.must(r.Stage.Eventually(command, attempt))
	} else {
		r.must(attempt())
	}
}

func withoutSpaces(text string) string { return strings.Join(strings.Fields(text), "") }

func (r *Reader) shell(command string) (string, error) {
	cmd := exec.CommandContext(r.T.Context(), "bash", "-c", command)
	cmd.Dir = r.dir
	cmd.Env = append(os.Environ(), r.Env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}
