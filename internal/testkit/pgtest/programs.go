package pgtest

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
)

// PostgreSQL refuses to run as root, so root starts it with this user ID and group ID.
const nobody = 65534

// programs is an installation of PostgreSQL.
type programs struct {
	dir     string
	asOwner []string // runs a command as the owner of the server's files
	chown   bool     // the files need another owner than this process
}

var findPrograms = sync.OnceValues(func() (programs, error) {
	initdb, err := exec.LookPath("initdb")
	if err != nil {
		debian, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
		if len(debian) == 0 {
			return programs{}, errors.New("PostgreSQL is not installed: run `apt-get install postgresql`, or add the folder of initdb to PATH")
		}
		initdb = slices.Max(debian)
	}
	if initdb, err = filepath.EvalSymlinks(initdb); err != nil {
		return programs{}, err
	}
	p := programs{dir: filepath.Dir(initdb)}
	if os.Geteuid() != 0 {
		return p, nil
	}
	probe, err := os.MkdirTemp("", "pgtest")
	if err != nil {
		return programs{}, err
	}
	p.chown = os.Chown(probe, nobody, nobody) == nil
	if p.chown {
		p.asOwner = []string{"setpriv", fmt.Sprint("--reuid=", nobody), fmt.Sprint("--regid=", nobody), "--clear-groups", "--pdeathsig=KILL"}
	} else { // a user namespace that has only root
		p.asOwner = []string{"unshare", fmt.Sprint("--map-user=", nobody), fmt.Sprint("--map-group=", nobody)}
	}
	return p, os.Remove(probe)
})

func (p programs) path(name string) string { return filepath.Join(p.dir, name) }

func (p programs) tempDir() (string, error) {
	dir, err := os.MkdirTemp("", "pgtest")
	if err != nil {
		return "", err
	}
	return dir, p.own(dir)
}

func (p programs) own(path string) error {
	if !p.chown {
		return nil
	}
	return os.Lchown(path, nobody, nobody)
}

func (p programs) writeFile(path string, content []byte) error {
	if err := os.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return p.own(path)
}

// copy makes a data directory from a copy of one.
func (p programs) copy(ctx context.Context, from, to string) error {
	if err := run(ctx, "cp", "-R", from, to); err != nil {
		return err
	}
	if p.chown {
		return run(ctx, "chown", "-R", fmt.Sprint(nobody, ":", nobody), to)
	}
	return nil
}

// initialize makes a data directory. initdb takes seconds, so the user's cache keeps its result.
func (p programs) initialize(ctx context.Context, data string) error {
	options := []string{"--username", User, "--auth-local=trust", "--auth-host=scram-sha-256", "--encoding=UTF8", "--locale=C", "--wal-segsize=1", "--no-sync"}
	const access = "local all all trust\nlocal replication all trust\nhost all all all scram-sha-256\n"
	server, err := os.Stat(p.path("postgres"))
	if err != nil {
		return err
	}
	cache, cacheErr := os.UserCacheDir()
	version := sha256.Sum256(fmt.Append(nil, p.dir, server.ModTime().Unix(), options, Password, access))
	template := filepath.Join(cache, "sluice-pgtest", fmt.Sprintf("%x", version[:8]))
	if _, err := os.Stat(template); cacheErr == nil && err == nil {
		return p.copy(ctx, template, data)
	}

	password := filepath.Join(filepath.Dir(data), "password")
	if err := p.writeFile(password, []byte(Password)); err != nil {
		return err
	}
	if err := run(ctx, slices.Concat(p.asOwner, []string{p.path("initdb"), "--pgdata", data, "--pwfile", password}, options)...); err != nil {
		return err
	}
	if err := p.writeFile(filepath.Join(data, "pg_hba.conf"), []byte(access)); err != nil {
		return err
	}
	if cacheErr == nil {
		keep(ctx, data, template)
	}
	return nil
}

// keep copies a data directory into the cache, if it can. Of several processes, the first one wins.
func keep(ctx context.Context, data, template string) {
	partial := fmt.Sprint(template, ".", filepath.Base(filepath.Dir(data)))
	if os.MkdirAll(filepath.Dir(template), 0o700) == nil && run(ctx, "cp", "-R", data, partial) == nil {
		_ = os.Rename(partial, template)
	}
	_ = os.RemoveAll(partial)
}

func run(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // only programs of PostgreSQL and of the system
	cmd.Dir = os.TempDir()                                // which each user may enter
	detach(cmd)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, output)
	}
	return nil
}
