package overload

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// rawIO reads and writes a connection without telling the scheduler. The socket never blocks, so the scheduler has
// nothing to do. But each usual system call of an idle process wakes the runtime's monitor thread, which then polls
// every 20 µs. That costs a tenth of the CPU time of a call. Waiting and deadlines still use the runtime's poller.
type rawIO struct {
	conn        *net.TCPConn
	raw         syscall.RawConn
	read, write transfer
}

// transfer is one direction of a connection.
type transfer struct {
	mu     sync.Mutex
	buffer []byte
	done   int // bytes
	errno  syscall.Errno
	try    func(fd uintptr) (ended bool) // a field, so that a transfer does not allocate
}

func newIO(c *net.TCPConn) io.ReadWriter {
	raw, err := c.SyscallConn()
	if err != nil {
		return c
	}
	r := &rawIO{conn: c, raw: raw}
	r.read.try = func(fd uintptr) bool { return r.read.call(unix.SYS_READ, fd) }
	r.write.try = func(fd uintptr) bool {
		for w := &r.write; w.call(unix.SYS_WRITE, fd); {
			if w.errno != 0 || w.done == len(w.buffer) {
				return true
			}
		}
		return false
	}
	return r
}

// call makes one system call for the rest of the buffer. It returns false if the socket is not ready.
func (t *transfer) call(trap, fd uintptr) (ready bool) {
	for {
		n, errno := systemCall(trap, fd, t.buffer[t.done:])
		t.errno = errno
		switch errno {
		case unix.EINTR:
			continue
		case 0:
			t.done += n
		}
		return errno != unix.EAGAIN
	}
}

// Read implements io.Reader.
func (r *rawIO) Read(p []byte) (int, error) {
	n, err := r.run("read", &r.read, r.raw.Read, p)
	if n == 0 && err == nil && len(p) > 0 {
		return 0, io.EOF
	}
	return n, err
}

// Write implements io.Writer.
func (r *rawIO) Write(p []byte) (int, error) { return r.run("write", &r.write, r.raw.Write, p) }

// run transfers p. Its errors are those of package net, because net/http examines them.
func (r *rawIO) run(op string, t *transfer, await func(func(uintptr) bool) error, p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.buffer = p
	t.done = 0
	err := await(t.try)
	t.buffer = nil
	if failed, ok := errors.AsType[*net.OpError](err); ok {
		failed.Op = op
	} else if err == nil && t.errno != 0 {
		err = &net.OpError{Op: op, Net: "tcp", Source: r.conn.LocalAddr(), Addr: r.conn.RemoteAddr(), Err: os.NewSyscallError(op, t.errno)}
	}
	return t.done, err
}
