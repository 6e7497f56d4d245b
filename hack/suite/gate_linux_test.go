package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runWithFakes runs a script in a copy of .ci. Each fake is the shell code of a program, which comes first in PATH.
func runWithFakes(t *testing.T, fakes map[string]string, script string) (out string, status int) {
	t.Helper()
	dir := t.TempDir()
	top, err := filepath.Abs(root)
	err = errors.Join(err, os.CopyFS(dir+"/.ci", os.DirFS(root+"/.ci")))
	for name, code := range fakes {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+code), 0o700))
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-c", script)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "TOP=" + top}
	text, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return string(text), cmd.ProcessState.ExitCode()
}

func TestEachStepAndPartDecidesTheExitStatus(t *testing.T) {
	verdict := regexp.MustCompile(`(?m)^ *\d+ s +\d+ s  \w+ `)
	for _, c := range []struct {
		command, make    string
		status, verdicts int
	}{
		{".ci/run", "", 0, 6},
		{".ci/run", `[ $1 != generated ]`, 1, 1},
		{".ci/run lint test race", `[ $1 != test ]`, 1, 2},
		{".ci/run generated checker", `[ $1 != checker ]`, 1, 2},
		{".ci/run generated", "", 0, 1},
		{".ci/soak faults seeds fuzz", "", 0, 3},
		{".ci/soak faults seeds fuzz", `[ $1 != robustness ]`, 1, 3},
		{".ci/soak faults seeds fuzz", `[ $1 != robustness-sim ]`, 1, 3},
		{".ci/soak faults seeds fuzz", `echo VOID: a stall`, 3, 3},
		{".ci/soak faults seeds fuzz", `echo VOID: a stall; [ $1 != fuzz ]`, 1, 3},
	} {
		// The user is not root, so the scripts install nothing.
		fakes := map[string]string{"make": c.make, "id": "echo 1000", "git": "echo 1234567", "go": "", "micromamba": ""}
		out, status := runWithFakes(t, fakes, c.command)
		if status != c.status || len(verdict.FindAllString(out, -1)) != c.verdicts {
			t.Errorf("%s with %q exits with %d, want %d and %d verdicts:\n%s", c.command, c.make, status, c.status, c.verdicts, out)
		}
	}
}

func TestAProgramIsLinkedOnceForEachBuildID(t *testing.T) {
	fakes := map[string]string{"link": `echo linked; echo $5 >$2; [ $5 != broken ]`, "df": "echo; echo disk 0 0 999999999"}
	out, _ := runWithFakes(t, fakes, `
		build() { "$TOP/hack/linkcache.sh" link -o program -buildmode=exe -buildid=$1 $2 && cat program; }
		build a/1 first
		build a/2 broken
		build a/2 second
		build a/1 unused`)
	if got, want := strings.Join(strings.Fields(out), " "), "linked first linked linked second first"; got != want {
		t.Errorf("the builds print %q, want %q", got, want)
	}
}
