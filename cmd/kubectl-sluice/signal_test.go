//go:build unix

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func TestASignalEndsAnImport(t *testing.T) { checkSignal(t, "import", "-f") }

func TestASignalEndsAReplay(t *testing.T) {
	policy := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(policy, []byte(replayPolicy), 0o600); err != nil {
		t.Fatal(err)
	}
	checkSignal(t, "replay", "-f", policy)
}

// checkSignal sends a signal while a command waits for the file after its arguments. The test binary runs itself as
// the plugin, and the file is a pipe that never ends.
func checkSignal(t *testing.T, args ...string) {
	t.Helper()
	const variable = "SLUICE_TEST_PIPE"
	if pipe := os.Getenv(variable); pipe != "" {
		os.Args = append(append([]string{"kubectl-sluice"}, args...), pipe)
		main()
	}
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	plugin := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+t.Name()+"$")
	plugin.Env = append(os.Environ(), variable+"="+pipe)
	if err := plugin.Start(); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the command has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	defer time.AfterFunc(time.Minute, func() { plugin.Process.Kill() }).Stop()
	if err := plugin.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	err = plugin.Wait()
	if status, _ := plugin.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGTERM {
		t.Errorf("the command ended with %v, want SIGTERM", err)
	}
}
