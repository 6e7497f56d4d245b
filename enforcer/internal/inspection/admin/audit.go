package admin

import (
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/format/inspect"
)

const (
	// repeatInterval is how long the further calls of one backup or restore are not logged.
	repeatInterval = 10 * time.Second

	// maxLogged is the highest length of a header in the log, in bytes.
	maxLogged = 256
)

// audit logs who changes or exports counts. It is safe for concurrent use.
type audit struct {
	log *slog.Logger

	mu     sync.Mutex
	last   entry // of the last call of once
	lastAt time.Time
}

// entry is an action and its caller.
type entry struct {
	message, address, user, credential string

	// A caller can write anything in these headers. The API server appends the address of its client
	// to X-Forwarded-For.
	forwardedFor, claimedUser string
}

func entryOf(r *http.Request, message string) entry {
	c := callerOf(r)
	address, _, _ := net.SplitHostPort(r.RemoteAddr)
	tail := func(name string) string {
		value := r.Header.Get(name)
		return value[max(0, len(value)-maxLogged):]
	}
	return entry{message, address, c.User, c.Credential, tail("X-Forwarded-For"), tail(v1alpha1.AdminUserHeader)}
}

// took reports whether a call with this result took effect, at least on this enforcer.
func took(err error) bool { return err == nil || errors.As(err, new(inspect.Unavailable)) }

// write logs an action with the caller of r.
func (a *audit) write(r *http.Request, message string, args ...any) {
	e := entryOf(r, message)
	for _, field := range [][2]string{
		{"user", e.user}, {"credential", e.credential}, {"claimedUser", e.claimedUser}, {"address", e.address}, {"forwardedFor", e.forwardedFor},
	} {
		if field[1] != "" {
			args = append(args, field[0], field[1])
		}
	}
	a.log.Info(message, args...)
}

// once is write for an action that takes many calls.
func (a *audit) once(r *http.Request, message string) {
	e := entryOf(r, message)
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if e != a.last || now.Sub(a.lastAt) >= repeatInterval {
		a.last = e
		a.lastAt = now
		a.write(r, message)
	}
}
