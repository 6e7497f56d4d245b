package enforcer

import "time"

// PostgresOptions say how an enforcer stores its counts in PostgreSQL. Without URL and URLFile, it does not.
type PostgresOptions struct {
	// URL is a connection string of libpq. URLFile is a file that contains one. The enforcer reads that file for
	// each connection, so the password can change.
	URL, URLFile string

	// Pool is the name of this pool in the database. Each pool that uses the database needs its own. The default
	// is "default".
	Pool string

	// Retention is how long the database keeps the usage of a period after its end. The default is 400 days.
	Retention time.Duration

	// ResetToJoin lets a pool with counts of its own reset them, if it cannot share Global limits otherwise.
	ResetToJoin bool
}

func (o *PostgresOptions) on() bool { return o.URL != "" || o.URLFile != "" }
