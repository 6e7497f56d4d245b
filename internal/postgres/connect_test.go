package postgres

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/sluice-dev/sluice/internal/testkit/certtest"
	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// tryConnect returns the error of Connect.
func tryConnect(t *testing.T, s Source) error {
	conn, err := s.Connect(t.Context())
	if err == nil {
		_ = conn.Close(t.Context())
	}
	return err
}

// mustConnect connects until the end of the test.
func mustConnect(t *testing.T, text string) *pgx.Conn {
	t.Helper()
	conn, err := Source{URL: text}.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// wantValue checks the only value that a query returns.
func wantValue(t *testing.T, conn *pgx.Conn, query, want string) {
	t.Helper()
	var got string
	if err := conn.QueryRow(t.Context(), query, pgx.QueryExecModeSimpleProtocol).Scan(&got); err != nil || got != want {
		t.Errorf("%s returns %q and %v, want %q", query, got, err, want)
	}
}

func urlOf(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return u
}

func TestSessionsEndWithTheirClients(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	conn := mustConnect(t, database)
	for name, want := range map[string]string{
		"application_name": "sluice", "statement_timeout": "30s", "idle_in_transaction_session_timeout": "30s",
		"tcp_keepalives_idle": "15", "tcp_keepalives_interval": "5", "tcp_keepalives_count": "3",
	} {
		wantValue(t, conn, "SHOW "+name, want)
	}
	own := mustConnect(t, database+"&application_name=mine&statement_timeout=2min")
	wantValue(t, own, "SHOW application_name", "mine")
	wantValue(t, own, "SHOW statement_timeout", "2min")
}

func TestTLS(t *testing.T) {
	suite.Only(t, suite.Integration)
	ca, other := certtest.New(t), certtest.New(t)
	own, client := ca.Issue("127.0.0.1"), ca.Issue("client")
	server := pgtest.StartWith(t, pgtest.Options{
		Settings: []string{"ssl=on", "ssl_ca_file=ca.crt"},
		Files: map[string][]byte{
			"server.crt": own.Certificate, "server.key": own.Key, "ca.crt": ca.PEM,
			"pg_hba.conf": []byte("local all all trust\nhostssl template1 all all trust clientcert=verify-ca\nhostssl postgres all all scram-sha-256\n"),
		},
	})
	u := urlOf(t, server.URL())
	plain := strings.TrimSuffix(server.URL(), "?sslmode=disable")
	mutual := strings.TrimSuffix(plain, "postgres") + "template1"
	pairs := fmt.Sprintf("host=127.0.0.1 port=%s dbname=postgres user=%s password=%s", u.Port(), pgtest.User, pgtest.Password)
	named := filepath.Join(t.TempDir(), "named.crt")
	writeFile(t, named, string(ca.PEM))
	right := map[string][]byte{"ca.crt": ca.PEM}
	wrong := map[string][]byte{"ca.crt": other.PEM}
	for name, tc := range map[string]struct {
		url   string
		files map[string][]byte
		want  string
	}{
		"verify-full":                  {plain + "?sslmode=verify-full", right, ""},
		"pairs":                        {pairs, right, ""},
		"a wrong CA":                   {plain + "?sslmode=verify-full", wrong, "unknown authority"},
		"a wrong CA without sslmode":   {plain, wrong, "unknown authority"},
		"a wrong CA with require":      {plain + "?sslmode=require", wrong, "unknown authority"},
		"a wrong CA with pairs":        {pairs, wrong, "unknown authority"},
		"the URL names its own CA":     {plain + "?sslrootcert=" + named, wrong, ""},
		"pairs name their own CA":      {pairs + " sslrootcert=" + named, wrong, ""},
		"another name":                 {strings.Replace(plain, "127.0.0.1", "localhost", 1), right, "supply its CA as ca.crt or sslrootcert and write sslmode=verify-ca"},
		"the advice for another name":  {strings.Replace(plain, "127.0.0.1", "localhost", 1) + "?sslmode=verify-ca", right, ""},
		"no CA":                        {plain, nil, ""},
		"no TLS":                       {server.URL(), right, "sslmode"},
		"a client certificate":         {mutual, map[string][]byte{"ca.crt": ca.PEM, "tls.crt": client.Certificate, "tls.key": client.Key}, ""},
		"a missing client certificate": {mutual, right, "the client certificate"},
	} {
		t.Run(name, func(t *testing.T) { wantProblem(t, tryConnect(t, fileSource(t, tc.url, tc.files)), tc.want) })
	}
}

func TestACAPreventsPlainText(t *testing.T) {
	suite.Only(t, suite.Integration)
	text := strings.TrimSuffix(pgtest.Database(t), "?sslmode=disable")
	wantProblem(t, tryConnect(t, fileSource(t, text, map[string][]byte{"ca.crt": certtest.New(t).PEM})), "does not offer TLS")
}

func TestARotatedPassword(t *testing.T) {
	suite.Only(t, suite.Integration)
	server := pgtest.Start(t)
	s := fileSource(t, server.URL(), nil)
	wantProblem(t, tryConnect(t, s), "")
	server.Exec("ALTER ROLE " + pgtest.User + " PASSWORD 'new@one'")
	wantProblem(t, tryConnect(t, s), "password authentication failed")
	writeFile(t, s.URLFile, strings.Replace(server.URL(), pgtest.Password, "new%40one", 1))
	wantProblem(t, tryConnect(t, s), "")
}

func TestRefusalsShowNoPassword(t *testing.T) {
	suite.Only(t, suite.Integration)
	u := urlOf(t, pgtest.Database(t))
	refused := 0
	for _, middle := range []string{"", "&x=", " x="} {
		for _, text := range placements(u.Hostname(), u.Port(), secret+middle+secret) {
			s := Source{URL: text}
			if c, err := s.config(); err == nil && c.Host == u.Hostname() && fmt.Sprint(c.Port) == u.Port() { // only the test's server
				wantNoSecret(t, s, tryConnect(t, s))
				refused++
			}
		}
	}
	if refused < 10 {
		t.Errorf("only %d URLs have reached the server", refused)
	}
	for _, text := range []string{u.String() + "&" + secret + "=1", u.String() + "&work_mem=" + secret, u.String() + "&dbname=" + secret} {
		s := Source{URL: text}
		err := tryConnect(t, s)
		wantProblem(t, err, "URL")
		wantNoSecret(t, s, err)
	}
	wantNoSecret(t, Source{}, &connectError{&net.DNSError{Name: secret, IsNotFound: true}})
}

func TestUnsuitableServers(t *testing.T) {
	suite.Only(t, suite.Integration)
	wantProblem(t, checkServer(12_0022, false), "PostgreSQL 12: use 15 or later")
	wantProblem(t, checkServer(13_0000, false), "")

	replica := pgtest.StartWith(t, pgtest.Options{Settings: []string{"default_transaction_read_only=on"}})
	wantProblem(t, tryConnect(t, Source{URL: replica.URL()}), "connect to the primary")
	both := urlOf(t, pgtest.Database(t))
	both.Host = urlOf(t, replica.URL()).Host + "," + both.Host
	both.Path = "/postgres"
	wantProblem(t, tryConnect(t, Source{URL: both.String()}), "")
}

func TestEachHostGetsItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
		defer cancel()
		for text, want := range map[string]time.Duration{"postgres://a/d": 6 * time.Second, "postgres://a,b,b:6432/d": 2 * time.Second} {
			config, err := parse(text, nil)
			if err != nil {
				t.Fatal(err)
			}
			if got := timeoutOfEachHost(ctx, config); got != want {
				t.Errorf("each host of %s has %v, want %v", text, got, want)
			}
		}
	})
}

func TestOutagesHaveStableDescriptions(t *testing.T) {
	suite.Only(t, suite.Integration)
	server := pgtest.Start(t)
	conn := mustConnect(t, server.URL())
	server.Freeze()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := Source{URL: server.URL()}.Connect(ctx)
	wantProblem(t, err, "does not answer in time")
	server.Kill()
	for range 2 {
		wantProblem(t, conn.Ping(t.Context()), "the connection to the database was lost")
	}
	wantProblem(t, tryConnect(t, Source{URL: server.URL()}), "cannot reach the database: connection refused")
}
