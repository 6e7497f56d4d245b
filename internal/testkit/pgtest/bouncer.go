package pgtest

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

const bouncerConfig = `[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %s
unix_socket_dir =
auth_type = trust
auth_file = users
log_connections = 0
log_disconnections = 0
%s
`

// Bouncer runs PgBouncer in front of the server of a URL until the end of the test, and returns the URL through it.
// Settings are lines such as "pool_mode = session".
func Bouncer(t testing.TB, serverURL string, settings ...string) string {
	t.Helper()
	path, err := exec.LookPath("pgbouncer")
	if err != nil {
		if path, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil { // Debian's, which only root has in PATH
			t.Fatal("the test needs PgBouncer: run `apt-get install pgbouncer`")
		}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p, err := findPrograms()
	must(err)
	dir, err := p.tempDir()
	must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	u, err := url.Parse(serverURL)
	must(err)
	host := u.Hostname()
	port := u.Port()
	u.Host, err = ports.Free(t.Context())
	must(err)
	must(p.writeFile(filepath.Join(dir, "users"), fmt.Appendf(nil, "%q %q\n", User, Password)))
	must(p.writeFile(filepath.Join(dir, "config"), fmt.Appendf(nil, bouncerConfig, host, port, u.Port(), strings.Join(settings, "\n"))))

	// The test's own context ends before its cleanups, which may still need the database.
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	args := slices.Concat(p.asOwner, []string{path, "config"})
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // only PgBouncer
	cmd.Dir = dir
	cmd.Stderr = t.Output()
	detach(cmd)
	t.Cleanup(func() { stop(); _ = cmd.Wait() })
	must(cmd.Start())
	must(awaitListener(ctx, u.Host))
	return u.String()
}

func awaitListener(ctx context.Context, address string) error {
	for start := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			return conn.Close()
		}
		if time.Since(start) > patience {
			return err
		}
	}
}
