package main

import (
	"math"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// trigger is a Prometheus trigger of KEDA.
type trigger struct {
	MetricType string `json:"metricType"`
	Metadata   struct {
		Query     string  `json:"query"`
		Threshold float64 `json:"threshold,string"`
	} `json:"metadata"`
}

func readTrigger(t *testing.T) trigger {
	t.Helper()
	var scaled struct {
		Spec struct{ Triggers []trigger }
	}
	_, text, _ := strings.Cut(read(t, root+"config/autoscaling/queue.yaml"), "\n---\n")
	if err := yaml.Unmarshal([]byte(text), &scaled); err != nil {
		t.Fatal(err)
	}
	if len(scaled.Spec.Triggers) != 1 {
		t.Fatalf("config/autoscaling/queue.yaml has %d triggers, want 1", len(scaled.Spec.Triggers))
	}
	return scaled.Spec.Triggers[0]
}

func TestTheRecipeScalesByRunningPlusWaitingRequests(t *testing.T) {
	const (
		limit   = `{namespace="shop",policy="search",limit="capacity"}`
		running = "sluice_limit_slots_in_use" + limit
		waiting = "sluice_queue_requests" + limit
		another = `sluice_limit_slots_in_use{namespace="shop",policy="search",limit="another"}`
	)
	recipe := readTrigger(t)
	if recipe.MetricType != "AverageValue" {
		t.Errorf("metricType is %s, but only AverageValue makes the threshold a number for each pod", recipe.MetricType)
	}
	for name, c := range map[string]struct {
		owner, peer scrape
		pods        float64
	}{
		"idle":                     {scrape{running: 0, waiting: 0, another: 50}, scrape{running: 0, waiting: 0}, 0},
		"two pods have room":       {scrape{running: 11, waiting: 0}, scrape{running: 0, waiting: 0}, 2},
		"two pods are nearly full": {scrape{running: 14, waiting: 0}, scrape{running: 0, waiting: 0}, 3},
		"requests wait":            {scrape{running: 16, waiting: 10}, scrape{running: 0, waiting: 12}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			h := &history{end: time.Now()}
			h.add(t, "owner", c.owner, c.owner)
			h.add(t, "peer", c.peer, c.peer)
			result := h.query(t, recipe.Metadata.Query, h.end)
			if len(result) != 1 || math.Ceil(result[0].F/recipe.Metadata.Threshold) != c.pods {
				t.Errorf("the query gives %v, want one value that asks for %v pods", result, c.pods)
			}
		})
	}
}
