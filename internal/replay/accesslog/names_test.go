package accesslog

import (
	"fmt"
	"strings"
	"testing"
)

func TestTheProposedTimeIsThatOfTheRequest(t *testing.T) {
	for all, want := range map[string]string{
		"receiveTimestamp timestamp":          "timestamp",
		"observedTimestamp time":              "time",
		"@timestamp timestamp":                "timestamp",
		"@timestamp nginx.time_local":         "nginx.time_local",
		"ingest_timestamp @timestamp":         "@timestamp",
		"timestamp requestTime":               "requestTime",
		"timestamp request_time":              "timestamp",
		"@timestamp request_start":            "request_start",
		"time request_creation_time":          "request_creation_time",
		"EdgeEndTimestamp EdgeStartTimestamp": "EdgeStartTimestamp",
	} {
		if got := names(strings.Fields(all)).exampleFlags(); !strings.HasPrefix(got, "--field time="+want+" ") {
			t.Errorf("%s: %s, want %s", all, got, want)
		}
	}
}

func TestATimeOfIngestionGetsAWarning(t *testing.T) {
	r := open(t, `{"receiveTimestamp":"2026-03-02T10:00:05Z","ip":"192.0.2.7"}`, Options{Fields: []string{"time=receiveTimestamp", "client=ip"}})
	collect(t, r, describe)
	if got := fmt.Sprint(r.Summary().Warnings); !strings.Contains(got, "time of ingestion") {
		t.Errorf("the warnings are %s", got)
	}
}
