// Package program starts and stops the programs that a test or a benchmark needs, including pools of
// enforcers. It depends only on the standard library, on internal/format/report and on the testkit, so the other
// modules of this repository can use it.
package program

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/wait"
)

// stopTime is the time that programs have to end before they are killed.
const stopTime = 15 * time.Second

// NoDefaultStorage is the variable that makes an enforcer start fresh, unless it has --storage. All programs of this package
// get it.
const NoDefaultStorage = "SLUICE_STORAGE="

// ErrEnded means that a program has ended, so waiting for it is useless.
var ErrEnded = wait.Final(errors.New("has ended"))

// Program is a program that this process started. One goroutine at a time calls its methods.
type Program struct {
	Name string
	Log  string // path of its output

	command func() *exec.Cmd // called for each start
	cmd     *exec.Cmd
	done    chan struct{} // closed when it has ended
}

// Start runs a program with its output in DIR/NAME.log, and with env in its environment beside
// that of this process. It gets a process group of its own, so that Ctrl-C reaches only this
// process, which then stops it.
func Start(name, dir string, env []string, path string, args ...string) (*Program, error) {
	p := newProgram(name, dir, func() *exec.Cmd { return command(env, path, args) })
	return p, p.Restart()
}

func newProgram(name, dir string, command func() *exec.Cmd) *Program {
	return &Program{Name: name, Log: filepath.Join(dir, name+".log"), command: command}
}

func command(env []string, path string, args []string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	cmd.Env = slices.Concat(os.Environ(), []string{NoDefaultStorage}, env)
	return cmd
}

// Restart starts the program again after it has ended.
func (p *Program) Restart() error {
	out, err := os.OpenFile(p.Log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // the program has its own
	cmd := p.command()
	done := make(chan struct{})
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s (make build builds it): %w", p.Name, err)
	}
	go func() {
		defer close(done)
		_ = cmd.Wait() // Exit has the result
	}()
	p.cmd = cmd
	p.done = done
	return nil
}

// PID returns the process ID.
func (p *Program) PID() int { return p.cmd.Process.Pid }

// Done returns a channel that is closed when the program has ended.
func (p *Program) Done() <-chan struct{} { return p.done }

// Exit returns how the program ended, once Done is closed.
func (p *Program) Exit() *os.ProcessState { return p.cmd.ProcessState }

// Signal sends a signal to the program, unless it has ended.
func (p *Program) Signal(s os.Signal) { _ = p.cmd.Process.Signal(s) }

// Kill ends the program without warning, as a crash would.
func (p *Program) Kill() {
	p.Signal(os.Kill)
	<-p.done
}

// KillGroup is Kill for a program with worker processes.
func (p *Program) KillGroup() {
	_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // fails only if all have ended
	<-p.done
}

// Stop asks programs to end, and kills those that take too long. A program that hangs since a
// SIGSTOP continues first.
func Stop(all ...*Program) {
	for _, p := range all {
		p.Signal(syscall.SIGCONT)
		p.Signal(syscall.SIGTERM)
	}
	limit := time.After(stopTime)
	for _, p := range all {
		select {
		case <-p.done:
		case <-limit:
			limit = time.After(0) // the others have no time left either
			p.Kill()
		}
	}
}

// Failed returns an error with the end of the log if the program has ended.
func (p *Program) Failed() error {
	select {
	case <-p.done:
		text, _ := os.ReadFile(p.Log)
		return fmt.Errorf("%s %w (%v); the end of %s:\n%s", p.Name, ErrEnded, p.Exit(), p.Log, text[max(0, len(text)-2000):])
	default:
		return nil
	}
}

// Ready returns nil if the program answers GET url with 200.
func (p *Program) Ready(url string) error {
	if err := p.Failed(); err != nil {
		return err
	}
	resp, err := http.Get(url)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s of %s answers %s", resp.Request.URL.Path, p.Name, resp.Status)
	}
	return nil
}
