// Package netns gives a test a network of its own, which no packet leaves. It needs Linux with util-linux and iproute2,
// and root or user namespaces.
package netns

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// isolatedVariable is set in the environment of a process that Isolate has started.
const isolatedVariable = "SLUICE_TEST_ISOLATED"

func isolated() bool { return os.Getenv(isolatedVariable) != "" }

// Isolate starts this program again, in a new session and in new namespaces for the network and for processes. So no
// program that it starts outlives it. That call returns only with an error. In the new process, Isolate returns nil.
func Isolate() error {
	if isolated() {
		if lo, err := net.InterfaceByName("lo"); err != nil || lo.Flags&net.FlagUp != 0 {
			return errors.Join(err, fmt.Errorf("this network namespace is already in use: unset %s", isolatedVariable))
		}
		return nil
	}
	setsid, err := exec.LookPath("setsid")
	if err != nil {
		return fmt.Errorf("network namespaces need Linux, with util-linux and iproute2: %w", err)
	}
	args := []string{
		setsid, "--fork", "--wait",
		"setpriv", "--pdeathsig=KILL", // Ctrl-C reaches only setsid
		"unshare", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
	}
	if os.Getuid() != 0 {
		args = append(args, "--map-root-user")
	}
	return syscall.Exec(setsid, append(args, os.Args...), append(os.Environ(), isolatedVariable+"=1"))
}

// IP runs commands of the program ip, one on each line.
func IP(commands string) error { return run(commands, "ip", "-batch", "-") }

// run gives some input to a program that changes the network.
func run(input string, words ...string) error {
	if !isolated() {
		return errors.New("refusing to change the network of this machine: call Isolate first")
	}
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s\n%s", strings.Join(words, " "), err, input, out)
	}
	return nil
}
