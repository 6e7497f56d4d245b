// Package bursts measures how exactly a real pool enforces a small limit, when a new client sends many requests at once.
package bursts

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// A measurement has Count bursts of Size requests. The policy must allow each client Limit requests a minute.
const (
	Count = 60
	Size  = 20
	Limit = 5
)

const (
	// minExact is the goal: the number of bursts that must admit exactly the limit.
	minExact = Count * 95 / 100

	// spacing spreads the bursts over time, so that one short stall cannot spoil several.
	spacing = 100 * time.Millisecond
)

// Send sends one request of a client's burst, and returns its status. The number is from 0 to Size-1.
type Send func(client string, number int) (status int, err error)

// Result maps a number of admitted requests to the number of bursts that have admitted so many.
type Result map[int]int

// Measure sends the bursts, each from a new client.
func Measure(send Send) (Result, error) {
	pace := time.NewTicker(spacing)
	defer pace.Stop()
	result := Result{}
	for i := range Count {
		<-pace.C
		admitted, err := sendBurst(fmt.Sprint("burst-", i), send)
		if err != nil {
			return nil, err
		}
		result[admitted]++
	}
	return result, nil
}

func sendBurst(client string, send Send) (int, error) {
	var admitted atomic.Int64
	var sending errgroup.Group
	start := make(chan struct{})
	for number := range Size {
		sending.Go(func() error {
			<-start
			status, err := send(client, number)
			if status == http.StatusOK {
				admitted.Add(1)
			} else if err == nil && status != http.StatusTooManyRequests {
				err = fmt.Errorf("a request of %s gets %d, want 200 or 429", client, status)
			}
			return err
		})
	}
	close(start)
	err := sending.Wait()
	return int(admitted.Load()), err
}

// Missed returns an error if too few bursts were exact. That is a goal of time, because a node waits only briefly for the owner.
func (r Result) Missed() error {
	if r[Limit] < minExact {
		return fmt.Errorf("%v; want at least %d exact bursts", r, minExact)
	}
	return nil
}

// String returns the figures.
func (r Result) String() string {
	parts := []string{fmt.Sprintf("%d of %d bursts admit exactly %d", r[Limit], Count, Limit)}
	for _, admitted := range slices.Sorted(maps.Keys(r)) {
		if admitted != Limit {
			parts = append(parts, fmt.Sprintf("%d admit %d", r[admitted], admitted))
		}
	}
	return strings.Join(parts, ", ")
}
