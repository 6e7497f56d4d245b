package main

import (
	"context"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"
)

// observed is the time from the beginning of a history to its end. Each `for` of a rule and the range
// of its counters fit into it.
const observed = 20 * time.Minute

// history has the series of a Prometheus. The alerts can query it.
type history struct {
	end    time.Time
	series []promql.Series
}

// add extends two scrapes of a pod to a whole history. Each minute, counters grow as much as between
// the scrapes. Other metrics keep the value of the second one.
func (h *history) add(t *testing.T, pod string, before, after scrape) {
	t.Helper()
	counter := regexp.MustCompile(`^\w+_(total|bucket|count|sum)\b`)
	for text, value := range after {
		metric, err := parser.NewParser(parser.Options{}).ParseMetric(text)
		if err != nil {
			t.Fatal(err)
		}
		growth := 0.0
		if counter.MatchString(text) {
			growth = value - before[text]
		}
		series := promql.Series{Metric: labels.NewBuilder(metric).Set("pool", "default").Set("pod", pod).Labels()}
		for at := time.Duration(0); at <= observed; at += time.Minute {
			series.Floats = append(series.Floats, promql.FPoint{T: h.end.Add(at - observed).UnixMilli(), F: value + growth*at.Minutes()})
		}
		h.series = append(h.series, series)
	}
}

// firing returns the alerts that fire at the end, with their runbook_url. Their expressions have had a
// result for as long as `for` demands.
func (h *history) firing(t *testing.T) map[string]string {
	t.Helper()
	alerts := map[string]string{}
	for _, g := range readRules(t).Groups {
		for _, r := range g.Rules {
			wait, err := time.ParseDuration(r.For)
			if err != nil {
				t.Fatal(err)
			}
			fires := true
			for at := h.end.Add(-wait); fires && !at.After(h.end); at = at.Add(time.Minute) {
				fires = len(h.query(t, r.Expr, at)) > 0
			}
			if fires {
				alerts[r.Alert] = r.Annotations["runbook_url"]
			}
		}
	}
	return alerts
}

// query returns the result of an expression at a time.
func (h *history) query(t *testing.T, expr string, at time.Time) promql.Vector {
	t.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e6, Timeout: time.Minute, Parser: parser.NewParser(parser.Options{})})
	t.Cleanup(func() { _ = engine.Close() })
	query, err := engine.NewInstantQuery(t.Context(), h, nil, expr, at)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(query.Close)
	result, err := query.Exec(t.Context()).Vector()
	if err != nil {
		t.Fatalf("%s: %v", expr, err)
	}
	return result
}

// Querier implements storage.Queryable.
func (h *history) Querier(int64, int64) (storage.Querier, error) { return &querier{history: h}, nil }

type querier struct {
	storage.MockQuerier // has the methods that the engine does not call
	history             *history
}

// Select returns the series that match.
func (q *querier) Select(_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	found := &seriesSet{}
	for _, s := range q.history.series {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.Metric.Get(m.Name)) }) {
			found.next = append(found.next, s)
		}
	}
	return found
}

// seriesSet implements storage.SeriesSet.
type seriesSet struct {
	current promql.Series
	next    []promql.Series
}

func (s *seriesSet) Next() bool {
	if len(s.next) == 0 {
		return false
	}
	s.current, s.next = s.next[0], s.next[1:]
	return true
}

func (s *seriesSet) At() storage.Series                { return promql.NewStorageSeries(s.current) }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }
