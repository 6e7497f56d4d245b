package transport

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/sluice-dev/sluice/internal/process/panics"
)

// alarm is a timer of the kernel, which wakes an idle process once. A timer of the runtime wakes it about four times: the poller
// rounds its timeout down to milliseconds and then waits for the rest, and the monitor thread wakes for the same timer.
type alarm struct {
	file *os.File
	fd   uintptr // of file; its method Fd would make it blocking
	at   time.Time
}

// newAlarm returns an alarm that calls ring, or nil if the system provides none. Its methods accept a nil receiver.
// It also rings once when it starts.
func newAlarm(ring func()) *alarm {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil
	}
	a := &alarm{file: os.NewFile(uintptr(fd), "alarm"), fd: uintptr(fd)}
	raw, err := a.file.SyscallConn()
	if err != nil || a.file.SetReadDeadline(time.Time{}) != nil { // the poller has refused it
		a.close()
		return nil
	}
	go func() {
		defer panics.Recover()
		ringUntilClosed(raw, ring)
	}()
	return a
}

// ringUntilClosed never reads the timer: the poller reports each expiry once, and the next call of set clears it.
func ringUntilClosed(timer syscall.RawConn, ring func()) {
	_ = timer.Read(func(uintptr) (done bool) { // fails when the file is closed
		ring()
		return false
	})
}

// set makes the alarm ring at a time after now, instead of any other time. It reports whether it will.
func (a *alarm) set(now, at time.Time) bool {
	if a == nil {
		return false
	}
	if at.Equal(a.at) {
		return true
	}
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(at.Sub(now)))}
	if _, _, errno := unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, a.fd, 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
		return false
	}
	a.at = at
	return true
}

func (a *alarm) close() {
	if a != nil {
		_ = a.file.Close() // nothing was written
	}
}
