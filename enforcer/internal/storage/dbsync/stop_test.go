package dbsync

import (
	"bytes"
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-dev/sluice/internal/testkit/pgtest"
	"github.com/sluice-dev/sluice/internal/testkit/suite"
)

// midComparison returns a session that has done the first step of its comparison, and the number of its clients.
func midComparison(t *testing.T, url string, change ...func(*Options)) (s *session, clients int) {
	t.Helper()
	n := prepare(t, url, "eu", change...)
	for ; clients < pageRows+pageRows/4; clients++ {
		n.spend(perPool, strconv.Itoa(clients), 1)
	}
	s = newSession(n.Syncer)
	if err := s.begin(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.compare(t.Context()); err != nil || s.comparison == nil {
		t.Fatalf("the first step has ended the comparison, or failed: %v", err)
	}
	return s, clients
}

func TestAStopDuringAComparisonWritesAllRecords(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	url := pgtest.Database(t)
	s, clients := midComparison(t, url)
	if err := s.writeRest(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := prepare(t, url, "eu").engine.Records().Len(); got != clients {
		t.Errorf("the next enforcer has %d records, want %d", got, clients)
	}
}

func TestAStopWarnsIfItsTimeEndsDuringAComparison(t *testing.T) {
	suite.Only(t, suite.Integration)
	t.Parallel()
	var log bytes.Buffer
	s, _ := midComparison(t, pgtest.Database(t), func(o *Options) { o.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	if err := s.writer.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.writeRest(ended); err != nil || !strings.Contains(log.String(), incompleteStop) {
		t.Errorf("error %v and the log %q, want no error and a warning", err, &log)
	}
}
