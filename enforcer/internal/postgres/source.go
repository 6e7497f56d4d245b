package postgres

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/textfile"
)

// Source says where the database is. One of its fields is set.
type Source struct {
	// URL is a connection string of libpq. URLFile is a file that contains one.
	URL, URLFile string
}

// Check reports errors of syntax. It does not connect.
func (s Source) Check() error {
	_, err := s.config()
	return err
}

// Connect reads the file, connects, and migrates the schema.
func (s Source) Connect(ctx context.Context) (*pgx.Conn, error) {
	config, err := s.config()
	if err != nil {
		return nil, err
	}
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return nil, err
	}
	if err := migrate(ctx, conn, migrations()); err != nil {
		_ = conn.Close(ctx)
		return nil, err
	}
	return conn, nil
}

func (s Source) config() (*pgx.ConnConfig, error) {
	text := s.URL
	if s.URLFile != "" {
		content, err := os.ReadFile(s.URLFile)
		if err != nil {
			return nil, fmt.Errorf("cannot read the URL: %w", err)
		}
		text = string(textfile.UTF8(content))
	}
	config, err := pgx.ParseConfig(strings.TrimSpace(text))
	if err != nil {
		return nil, errors.New("the URL is not valid")
	}
	return config, nil
}

// Describe returns one short line about an error, for logs and status. It never contains the password.
func Describe(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}
