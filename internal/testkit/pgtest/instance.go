package pgtest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/sluice-dev/sluice/internal/testkit/loopback"
)

// The superuser of each server.
const (
	User     = "sluice"
	Password = "pgtest-Secret-1"
)

// patience bounds the start and the end of a server on a starved machine.
const patience = 2 * time.Minute

var ports = loopback.OfProcess()

// Options say how a server runs.
type Options struct {
	// Address is the host and port on which it listens. The default is a free port of 127.0.0.1.
	Address string

	// Prefix is a command that executes its further arguments in another network namespace, such as
	// "ip netns exec NAME". It must not fork.
	Prefix []string

	// Settings of the server, such as "fsync=on". They override defaults that make tests fast.
	Settings []string

	// Files are added to the data directory, or replace its files, such as server.crt or pg_hba.conf.
	Files map[string][]byte
}

// Instance is a server with its files. Its methods must not be called concurrently, except for URL and Exec.
type Instance struct {
	options    Options
	host, port string
	programs   programs
	dir        string // has the data directory, the backups, the log and the socket

	pid    int // of the postmaster; 0 if it does not run
	exited chan struct{}
}

// Backup is a copy of the files of an Instance. Close removes it.
type Backup struct{ dir string }

// Run starts a server, and waits until it accepts connections. The server runs until Close, or until this process ends.
func Run(ctx context.Context, o Options) (*Instance, error) { return runFrom(ctx, o, Backup{}) }

// runFrom is Run with the data of a backup, unless that is the zero one.
func runFrom(ctx context.Context, o Options, b Backup) (_ *Instance, err error) {
	s := &Instance{options: o}
	if s.programs, err = findPrograms(); err != nil {
		return nil, err
	}
	if s.dir, err = s.programs.tempDir(); err != nil {
		return nil, err
	}
	if err = s.create(ctx, b); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

func (s *Instance) create(ctx context.Context, b Backup) (err error) {
	if b.dir == "" {
		err = s.programs.initialize(ctx, s.data())
	} else {
		err = s.programs.copy(ctx, b.dir, s.data())
	}
	if err != nil {
		return err
	}
	for name, content := range s.options.Files {
		if err := s.programs.writeFile(filepath.Join(s.data(), name), content); err != nil {
			return err
		}
	}
	address := s.options.Address
	if address == "" {
		if address, err = ports.Free(ctx); err != nil {
			return err
		}
	}
	if s.host, s.port, err = net.SplitHostPort(address); err != nil {
		return err
	}
	return s.start(ctx)
}

// URL connects a superuser with the database "postgres".
func (s *Instance) URL() string { return s.urlOf("postgres") }

func (s *Instance) urlOf(database string) string {
	return fmt.Sprintf("postgres://%s:%s@%s/%s?sslmode=disable", User, Password, net.JoinHostPort(s.host, s.port), database)
}

// SocketURL is URL through a Unix socket, which works from each network namespace.
func (s *Instance) SocketURL() string {
	return fmt.Sprintf("postgres://%s@/postgres?host=%s&port=%s", User, s.dir, s.port)
}

// Exec runs SQL as a superuser in the database of URL.
func (s *Instance) Exec(ctx context.Context, sql string) error {
	conn, err := pgconn.Connect(ctx, s.SocketURL())
	if err != nil {
		return err
	}
	return errors.Join(conn.Exec(ctx, sql).Close(), conn.Close(ctx))
}

// Kill ends all processes of the server with SIGKILL. It does nothing if the server does not run.
func (s *Instance) Kill() error {
	if s.pid == 0 {
		return nil
	}
	select {
	case <-s.exited:
	default:
		if err := killFamily(s.pid); err != nil {
			return err
		}
		<-s.exited
	}
	s.pid = 0
	return nil
}

// Restart kills the server if it runs, and starts it at the same address.
func (s *Instance) Restart(ctx context.Context) error {
	if err := s.Kill(); err != nil {
		return err
	}
	return s.start(ctx)
}

// Freeze stops all processes of the server with SIGSTOP. Connections stay open.
func (s *Instance) Freeze() error {
	if s.pid == 0 {
		return nil
	}
	_, err := freezeFamily(s.pid)
	return err
}

// Thaw undoes Freeze.
func (s *Instance) Thaw() error {
	if s.pid == 0 {
		return nil
	}
	return thawFamily(s.pid)
}

// Backup takes a physical backup of the running server.
func (s *Instance) Backup(ctx context.Context) (Backup, error) {
	parent, err := os.MkdirTemp(s.dir, "backup")
	if err != nil {
		return Backup{}, err
	}
	b := Backup{filepath.Join(parent, "data")}
	return b, run(ctx, s.programs.path("pg_basebackup"), "--dbname", s.SocketURL(), "--pgdata", b.dir,
		"--checkpoint=fast", "--wal-method=fetch", "--no-sync", "--no-manifest")
}

// Restore kills the server, and starts it from a backup. Transaction IDs go back too.
func (s *Instance) Restore(ctx context.Context, b Backup) error {
	if err := errors.Join(s.Kill(), os.RemoveAll(s.data())); err != nil {
		return err
	}
	if err := s.programs.copy(ctx, b.dir, s.data()); err != nil {
		return err
	}
	return s.start(ctx)
}

// Standby starts a server at another address that follows s by streaming replication.
func (s *Instance) Standby(ctx context.Context) (*Instance, error) {
	b, err := s.Backup(ctx)
	if err != nil {
		return nil, err
	}
	o := Options{
		Settings: append(slices.Clone(s.options.Settings), "primary_conninfo="+s.SocketURL()),
		Files:    map[string][]byte{"standby.signal": nil},
	}
	return runFrom(ctx, o, b)
}

// Promote makes a standby accept writes, and waits until it does.
func (s *Instance) Promote(ctx context.Context) error {
	return s.Exec(ctx, "DO $$ BEGIN ASSERT pg_promote(), 'the promotion takes too long'; END $$")
}

// Close kills the server, and removes its files.
func (s *Instance) Close() error { return errors.Join(s.Kill(), os.RemoveAll(s.dir)) }

// Log returns what the server has logged.
func (s *Instance) Log() string {
	text, _ := os.ReadFile(filepath.Join(s.dir, "log"))
	return string(text)
}

func (s *Instance) data() string { return filepath.Join(s.dir, "data") }

func (s *Instance) start(ctx context.Context) error {
	// After SIGKILL, the lock files name a process ID that may be in use again.
	_ = os.Remove(filepath.Join(s.data(), "postmaster.pid"))
	_ = os.Remove(filepath.Join(s.dir, ".s.PGSQL."+s.port+".lock"))
	log, err := os.OpenFile(filepath.Join(s.dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()

	args := slices.Concat(s.options.Prefix, s.programs.asOwner, []string{s.programs.path("postgres"), "-D", s.data(), "-h", s.host, "-p", s.port, "-k", s.dir})
	// Without fsync, commits still survive SIGKILL. With mmap, SIGKILL leaves nothing in /dev/shm.
	defaults := []string{"fsync=off", "shared_buffers=32MB", "max_connections=200", "dynamic_shared_memory_type=mmap", "wal_keep_size=64MB", "max_wal_size=1GB"}
	for _, setting := range slices.Concat(defaults, s.options.Settings) {
		args = append(args, "-c", setting)
	}
	cmd := exec.CommandContext(context.WithoutCancel(ctx), args[0], args[1:]...) //nolint:gosec // the test chooses the command
	cmd.Dir = s.dir
	cmd.Stdout = log
	cmd.Stderr = log
	detach(cmd)
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	s.pid = cmd.Process.Pid
	s.exited = exited
	go func() {
		_ = cmd.Wait()
		close(exited)
	}()
	if err := s.awaitReady(ctx); err != nil {
		return errors.Join(fmt.Errorf("PostgreSQL did not start: %w\n%s", err, s.Log()), s.Kill())
	}
	return nil
}

// awaitReady reads postmaster.pid, like pg_ctl. Line 7 has the key and ID of the shared memory, and line 8 the status.
func (s *Instance) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		text, _ := os.ReadFile(filepath.Join(s.data(), "postmaster.pid"))
		if lines := strings.Split(string(text), "\n"); len(lines) > 7 && strings.TrimSpace(lines[7]) == "ready" {
			memory := strings.Fields(lines[6])
			if len(memory) == 2 {
				if id, err := strconv.Atoi(memory[1]); err == nil {
					freeAtExit(id)
				}
			}
			return nil
		}
		select {
		case <-s.exited:
			return errors.New("it has exited")
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(5 * time.Millisecond):
		}
	}
}
