package postgres

import (
	"net"
	"testing"
	"time"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

func TestParametersOfLibpq(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	conn := mustConnect(t, database+"&keepalives=1&keepalives_idle=30&gssencmode=disable&sslcompression=0&fallback_application_name=x")
	wantValue(t, conn, "SHOW application_name", "x")
	for parameter, want := range map[string]string{
		"gssencmode=require":    "do not support the parameter gssencmode",
		"sslcrl=" + secret:      "do not support the parameter sslcrl",
		"keepalives_count=many": "keepalives_count of the URL is not a number",
	} {
		s := Source{URL: database + "&" + parameter}
		err := tryConnect(t, s)
		wantProblem(t, err, want)
		wantNoSecret(t, s, err)
	}
}

func TestKeepAlivesFollowTheURL(t *testing.T) {
	for query, want := range map[string]net.KeepAliveConfig{
		"":                  keepAlive,
		"keepalives_idle=0": keepAlive,
		"keepalives_idle=30&keepalives_interval=2&keepalives_count=9": {Enable: true, Idle: 30 * time.Second, Interval: 2 * time.Second, Count: 9},
	} {
		config, err := parse("postgres://a/d?"+query, nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := takeClientParameters(config.RuntimeParams); err != nil || got.KeepAliveConfig != want {
			t.Errorf("%q gives %+v and %v, want %+v", query, got, err, want)
		}
	}
}

func TestIdleSessionsStay(t *testing.T) {
	suite.Only(t, suite.Integration)
	database := pgtest.Database(t)
	if _, err := mustConnect(t, database).Exec(t.Context(), `DO $$ BEGIN
		EXECUTE format('ALTER DATABASE %I SET idle_session_timeout = 60000', current_database());
		EXCEPTION WHEN undefined_object THEN NULL; END $$`); err != nil { // PostgreSQL 13 lacks the setting
		t.Fatal(err)
	}
	wantValue(t, mustConnect(t, database), "SELECT coalesce(current_setting('idle_session_timeout', true), '0')", "0")
}
