package outbox_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/client/outbox"
)

// childDir is set in the process that the test kills.
const childDir = "OUTBOX_TEST_DIR"

// TestMain runs the child, if this process is one.
func TestMain(m *testing.M) {
	if dir := os.Getenv(childDir); dir != "" {
		if err := child(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// child puts numbers into an outbox and sends them, until it is killed. It prints each accepted number,
// and the receiver is a file.
func child(dir string) error {
	received, err := os.OpenFile(filepath.Join(dir, "received"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	b, err := outbox.Open(outbox.Options{Dir: filepath.Join(dir, "box"), Batch: 10, Send: func(_ context.Context, items []outbox.Item) error {
		var text []byte
		for _, item := range items {
			text = fmt.Appendf(text, "%s\n", item.Data)
		}
		_, err := received.Write(text)
		return err
	}})
	if err != nil {
		return err
	}
	go func() { _ = b.Run(context.Background()) }()
	first, err := strconv.Atoi(os.Getenv("OUTBOX_TEST_FIRST"))
	if err != nil {
		return err
	}
	for i := first; ; i++ {
		if _, err := b.Put(strconv.AppendInt(nil, int64(i), 10)); err != nil {
			return err
		}
		fmt.Println(i)
	}
}

// runAndKill starts the child, and kills it a moment after it accepts its first number. It returns all
// numbers that the child has accepted.
func runAndKill(t *testing.T, dir string, first int) (accepted []int) {
	t.Helper()
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), childDir+"="+dir, fmt.Sprintf("OUTBOX_TEST_FIRST=%d", first))
	cmd.Stderr = &problems
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		n, err := strconv.Atoi(lines.Text())
		if err != nil {
			t.Fatal(err)
		}
		accepted = append(accepted, n)
		if len(accepted) == 1 {
			time.AfterFunc(rand.N(10*time.Millisecond), func() { _ = cmd.Process.Kill() })
		}
	}
	if err := cmd.Wait(); len(accepted) == 0 {
		t.Fatalf("the program accepted nothing: %v: %s", err, problems.Bytes())
	}
	return accepted
}

// dropPartialLine removes the end of a write that SIGKILL interrupted. Otherwise its digits would
// become part of the next number. That Send never returned, so the outbox has to repeat it.
func dropPartialLine(t *testing.T, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err == nil {
		err = os.Truncate(file, int64(bytes.LastIndexByte(text, '\n')+1))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// A program is killed 100 times while it accepts and sends items. Each accepted item arrives, and in
// order.
func TestKilled(t *testing.T) {
	dir := t.TempDir()
	next := 0
	accepted := []int{}
	for range 100 {
		got := runAndKill(t, dir, next)
		dropPartialLine(t, filepath.Join(dir, "received"))
		accepted = append(accepted, got...)
		next = got[len(got)-1] + 2 // the next number may be in the outbox too
	}
	var rest receiver
	drain(t, open(t, outbox.Options{Dir: filepath.Join(dir, "box"), Send: rest.send}))
	text, err := os.ReadFile(filepath.Join(dir, "received"))
	if err != nil {
		t.Fatal(err)
	}
	seen := map[int]bool{}
	highest := -1
	for _, line := range append(strings.Fields(string(text)), rest.got...) {
		n, err := strconv.Atoi(line)
		if err != nil {
			t.Fatal(err)
		}
		if !seen[n] && n < highest {
			t.Errorf("%d arrived after %d", n, highest)
		}
		seen[n] = true
		highest = max(highest, n)
	}
	t.Logf("%d items were accepted", len(accepted))
	for _, n := range accepted {
		if !seen[n] {
			t.Errorf("%d did not arrive", n)
		}
	}
}
