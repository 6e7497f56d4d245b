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

// The test binary runs itself as the plugin, which reads a pipe that never ends.
func TestASignalEndsAnImport(t *testing.T) {
	const variable = "SLUICE_TEST_IMPORT"
	if pipe := os.Getenv(variable); pipe != "" {
		os.Args = []string{"kubectl-sluice", "import", "-f", pipe}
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
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when the import has opened it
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
		t.Errorf("the import ended with %v, want SIGTERM", err)
	}
}
