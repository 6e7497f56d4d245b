package node

import (
	"cmp"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/sluice-dev/sluice/internal/postgres"
)

const (
	defaultPostgresPool = "default"
	maxPostgresPool     = 253 // bytes

	defaultRetention = 400 * 24 * time.Hour
	minRetention     = 3 * 24 * time.Hour
)

// PostgresOptions say how an enforcer stores its counts in PostgreSQL. Without URL and URLFile, it does not.
type PostgresOptions struct {
	// URL is a connection string of libpq. URLFile is a file that contains one. The enforcer reads that file for
	// each connection, so the password can change. It also uses ca.crt, tls.crt and tls.key in the file's folder.
	URL, URLFile string

	// Pool is the name of this pool in the database. Each pool that uses the database needs its own. The default
	// is "default".
	Pool string

	// Retention is how long the database keeps the usage of a period after its end. The default is 400 days,
	// and the minimum is 3 days.
	Retention time.Duration

	// ResetToJoin lets a pool with counts of its own reset them, if it cannot share Global limits otherwise.
	ResetToJoin bool
}

func (o *PostgresOptions) on() bool { return o.URL != "" || o.URLFile != "" }

// validatePostgres sets the defaults of the database's options, and checks them. Its errors quote no text,
// which may be a URL with a password.
func (o *Options) validatePostgres(wrong func(format string, args ...any)) {
	p := &o.Postgres
	if postgres.IsURL(o.Storage) {
		wrong("--storage takes a folder: use --postgres-url for a database")
	}
	if !p.on() {
		if *p != (PostgresOptions{}) {
			wrong("--postgres-pool, --postgres-retention and --postgres-reset-to-join have no effect without a database: add --postgres-url or --postgres-url-file, or remove them")
		}
		return
	}
	p.Pool, p.Retention = cmp.Or(p.Pool, defaultPostgresPool), cmp.Or(p.Retention, defaultRetention)
	if len(p.Pool) > maxPostgresPool || !utf8.ValidString(p.Pool) || strings.ContainsFunc(p.Pool, unicode.IsControl) || postgres.IsURL(p.Pool) {
		wrong("--postgres-pool: write a name of at most %d characters, such as eu-west", maxPostgresPool)
	}
	if p.Retention < minRetention {
		wrong("--postgres-retention %v: write at least 3d", p.Retention)
	}
	switch {
	case o.PoliciesFromPeers:
		wrong("a guest stores no counts, its pool does: remove the --postgres flags, or --policies-from-peers")
	case o.Ratelimit.on():
		wrong("PostgreSQL does not keep the counts of envoyproxy/ratelimit's rules: remove the --postgres flags, and use --storage")
	case p.URL != "" && p.URLFile != "":
		wrong("--postgres-url and --postgres-url-file exclude each other: remove one of them")
	case postgres.IsURL(p.URLFile):
		wrong("--postgres-url-file takes the path of a file: use --postgres-url for a URL")
	case p.URL != "":
		if err := (postgres.Source{URL: p.URL}).Check(); err != nil {
			wrong("--postgres-url: %w", err)
		}
	case o.PoolNamespace == "": // a broken Secret must not stop the pods of a pool: they report it, and read it again
		if err := (postgres.Source{URLFile: p.URLFile}).Check(); err != nil {
			wrong("--postgres-url-file: %w", err)
		}
	}
}

func (o *PostgresOptions) source() postgres.Source {
	return postgres.Source{URL: o.URL, URLFile: o.URLFile}
}
