package pgtest

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// detach gives a command a session of its own, so that it does not inherit the priority of the test's autogroup. The command
// still ends if the test crashes or times out.
func detach(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
}

// freeAtExit lets the kernel free the server's System V memory after SIGKILL too.
func freeAtExit(id int) { _, _ = unix.SysvShmCtl(id, unix.IPC_RMID, nil) }

func children(parent int) (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		if pid, err := strconv.Atoi(entry.Name()); err == nil {
			if _, ppid := stat(pid); ppid == parent {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// stateOf returns "" for a process that is gone.
func stateOf(pid int) string {
	state, _ := stat(pid)
	return state
}

func stat(pid int) (state string, parent int) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	afterName := string(text[strings.LastIndexByte(string(text), ')')+1:])
	_, _ = fmt.Sscan(afterName, &state, &parent)
	return state, parent
}
