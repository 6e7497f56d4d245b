//go:build !linux

package pgtest

import (
	"os/exec"
	"strconv"
	"strings"
)

func detach(*exec.Cmd) {}

func freeAtExit(int) {}

func children(parent int) (pids []int) {
	output, _ := exec.Command("pgrep", "-P", strconv.Itoa(parent)).Output()
	for field := range strings.FieldsSeq(string(output)) {
		if pid, err := strconv.Atoi(field); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// stateOf returns "" for a process that is gone.
func stateOf(pid int) string {
	output, _ := exec.Command("ps", "-o", "state=", "-p", strconv.Itoa(pid)).Output()
	return strings.TrimSpace(string(output))
}
