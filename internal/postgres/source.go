package postgres

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/process/textfile"
)

// Source says where the database is. One of its fields is set.
//
// Its errors never quote the URL, or a part of it: after a typing error, any part may be the password.
type Source struct {
	// URL is a connection string of libpq: a URL, or pairs of key=value.
	URL string

	// URLFile is a file that contains such a string. The files ca.crt, tls.crt and tls.key in its folder are the
	// defaults of sslrootcert, sslcert and sslkey. With ca.crt, the default of sslmode is verify-full.
	URLFile string
}

// Check reports whether the URL and its files can be read. It does not connect.
func (s Source) Check() error {
	_, err := s.config()
	return err
}

// String omits the URL.
func (Source) String() string { return "PostgreSQL" }

// IsURL reports whether a text begins like the URL of a database.
func IsURL(text string) bool {
	return strings.HasPrefix(text, "postgres://") || strings.HasPrefix(text, "postgresql://")
}

const (
	exampleURL = "postgres://USER:PASSWORD@HOST:5432/DATABASE"
	encodeHint = "percent-encode special characters in the user and the password, such as %40 for @, %2F for / and %25 for %"
)

var (
	firstPair = regexp.MustCompile(`^[a-z_]+\s*=`)
	hostName  = regexp.MustCompile(`^(/.*|[\w.:%-]+)$`) // or a folder with a socket
)

func (s Source) config() (*pgx.ConnConfig, error) {
	text := s.URL
	defaults := url.Values(nil)
	if s.URLFile != "" {
		content, err := os.ReadFile(s.URLFile)
		if path, ok := errors.AsType[*fs.PathError](err); ok {
			return nil, fmt.Errorf("cannot read the file with the URL: %w", path.Err) // the path may be a URL by mistake
		}
		text = string(textfile.UTF8(content))
		defaults = certificatesIn(filepath.Dir(s.URLFile))
	}
	return parse(strings.TrimSpace(text), defaults)
}

// certificatesIn returns the parameters for the files of a folder, which have the names of a TLS Secret.
func certificatesIn(folder string) url.Values {
	find := func(name string) string {
		path := filepath.Join(folder, name)
		if info, err := os.Stat(path); err != nil || info.Size() == 0 {
			return ""
		}
		return path
	}
	parameters := url.Values{}
	if ca := find("ca.crt"); ca != "" {
		parameters.Set("sslrootcert", ca)
		parameters.Set("sslmode", "verify-full") // the default of libpq verifies nothing
	}
	if certificate, key := find("tls.crt"), find("tls.key"); certificate != "" && key != "" {
		parameters.Set("sslcert", certificate)
		parameters.Set("sslkey", key)
	}
	return parameters
}

// parse reads a connection string. It puts the defaults before the string's own parameters, because the last value wins.
func parse(text string, defaults url.Values) (*pgx.ConnConfig, error) {
	var err error
	switch {
	case text == "":
		return nil, errors.New("the URL is empty: write " + exampleURL)
	case IsURL(text):
		if text, err = completeURL(text, defaults); err != nil {
			return nil, err
		}
	case firstPair.MatchString(text):
		quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`)
		for key := range defaults {
			text = fmt.Sprintf("%s='%s' %s", key, quote.Replace(defaults.Get(key)), text)
		}
	default:
		return nil, errors.New("the URL has an unknown form: write " + exampleURL + ", without quotes")
	}
	config, err := pgx.ParseConfig(text)
	if err != nil {
		return nil, errors.New(describeSyntax(err))
	}
	valid := hostName.MatchString(config.Host)
	for _, fallback := range config.Fallbacks {
		valid = valid && hostName.MatchString(fallback.Host)
	}
	if !valid {
		return nil, errors.New("the URL has an invalid host: write " + exampleURL)
	}
	return config, nil
}

// completeURL adds the defaults. It rejects a URL in which libpq would take a part of the password for the host.
func completeURL(text string, defaults url.Values) (string, error) {
	scheme, rest, _ := strings.Cut(text, "://")
	end := strings.LastIndexByte(rest, '@') + 1
	user, server := rest[:end], rest[end:]
	switch {
	case strings.ContainsAny(text, "\r\n"):
		return "", errors.New("the URL has several lines: write it on one")
	case strings.Count(user, "@") > 1 || strings.Contains(user, "/") || strings.Contains(user, "password="):
		return "", errors.New("the URL is ambiguous: " + encodeHint)
	case len(defaults) == 0:
		return text, nil
	}
	server, query, _ := strings.Cut(server, "?")
	first := strings.ReplaceAll(defaults.Encode(), "+", "%20") // for libpq, + is not a space
	return scheme + "://" + user + server + "?" + first + "&" + query, nil
}

// describeSyntax replaces an error of pgx.ParseConfig, which quotes the URL.
func describeSyntax(err error) string {
	for _, known := range []struct{ phrase, problem string }{
		{"failed to parse as keyword/value", "the connection string is not valid: write pairs of key=value, and put values with spaces in single quotes"},
		{"sslmode is invalid", "the URL has an invalid sslmode: write verify-full, verify-ca, require, prefer or disable"},
		{"unable to read CA file", "cannot read the file of sslrootcert"},
		{"unable to add CA", "ca.crt, or the file of sslrootcert, has no certificate in PEM"},
		{"failed to configure TLS", "cannot load the client certificate: check tls.crt and tls.key, or sslcert and sslkey"},
		{"invalid port", "the URL has an invalid port: write " + exampleURL},
		{"failed to parse as URL", "the URL is not valid: " + encodeHint},
	} {
		if strings.Contains(err.Error(), known.phrase) {
			return known.problem
		}
	}
	return "a parameter of the URL has an invalid value"
}
