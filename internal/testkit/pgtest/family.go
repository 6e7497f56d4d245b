package pgtest

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"time"
)

// Each process of PostgreSQL has its own process group, so signals go to the postmaster and to each of its children.

// freezeFamily stops the postmaster first, so that it cannot start another child. It returns the children.
func freezeFamily(postmaster int) ([]int, error) {
	if err := signal(syscall.SIGSTOP, postmaster); err != nil {
		return nil, err
	}
	if err := await(postmaster, "TtZX"); err != nil {
		return nil, err
	}
	pids := children(postmaster)
	return pids, signal(syscall.SIGSTOP, pids...)
}

func thawFamily(postmaster int) error {
	return signal(syscall.SIGCONT, append(children(postmaster), postmaster)...)
}

func killFamily(postmaster int) error {
	pids, err := freezeFamily(postmaster)
	err = errors.Join(err, signal(syscall.SIGKILL, append(pids, postmaster)...))
	for _, pid := range pids {
		err = errors.Join(err, await(pid, "ZX"))
	}
	return err
}

func signal(s syscall.Signal, pids ...int) (err error) {
	for _, pid := range pids {
		if e := syscall.Kill(pid, s); !errors.Is(e, syscall.ESRCH) {
			err = errors.Join(err, e)
		}
	}
	return err
}

// await waits until a process is gone, or has one of the states, in the letters of ps.
func await(pid int, states string) error {
	for start := time.Now(); time.Since(start) < patience; time.Sleep(time.Millisecond) {
		if state := stateOf(pid); state == "" || strings.Contains(states, state[:1]) {
			return nil
		}
	}
	return fmt.Errorf("process %d of PostgreSQL ignores a signal", pid)
}
