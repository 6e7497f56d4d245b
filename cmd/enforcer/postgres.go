package main

import (
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/sluice-dev/sluice/enforcer"
)

// postgresFlags adds the flags for storage in PostgreSQL.
func postgresFlags(set *pflag.FlagSet, o *enforcer.PostgresOptions) {
	set.StringVar(&o.URL, "postgres-url", "", "`URL` of a PostgreSQL database (15 or later) for the counts, as in postgres://USER:PASSWORD@HOST/DATABASE; pools that use it share their Global limits; other users of this machine can read flags, so prefer SLUICE_POSTGRES_URL or --postgres-url-file")
	set.StringVar(&o.URLFile, "postgres-url-file", "", "`path` of a file with that URL, which is read for each new connection; ca.crt in its folder verifies the server, and tls.crt and tls.key identify the client")
	set.StringVar(&o.Pool, "postgres-pool", "", "`name` of this pool in the database; each pool needs its own (default \"default\")")
	set.Func("postgres-retention", "`duration` for which the database keeps the usage of a period after its end, such as 90d or 2160h; at least 3d (default 400d)",
		func(text string) (err error) { o.Retention, err = retention(text); return err })
	set.BoolVar(&o.ResetToJoin, "postgres-reset-to-join", false, "reset the counts of this pool if it cannot share Global limits with the other pools otherwise")
}

// retention parses a number of days, or a duration of Go.
func retention(text string) (time.Duration, error) {
	if number, ok := strings.CutSuffix(text, "d"); ok {
		if days, err := strconv.ParseUint(number, 10, 16); err == nil {
			text = strconv.FormatUint(24*days, 10) + "h"
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, errors.New("write a number of days or hours, such as 90d or 2160h")
	}
	return d, nil
}

// mayShowPassword matches a URL with a user, and a connection string with a password.
var mayShowPassword = regexp.MustCompile(`(?is)postgres(ql)?://|://.*@|password\s*=`)

// withoutPassword replaces an error of the command line that quotes a misplaced connection string.
func withoutPassword(err error) error {
	if err == nil || !mayShowPassword.MatchString(err.Error()) {
		return err
	}
	return errMisplacedURL
}

var errMisplacedURL = errors.New("an argument is misplaced, and is not shown because it may contain a password: write --postgres-url 'URL', with two dashes and quotes")
