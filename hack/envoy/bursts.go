package main

import (
	"fmt"

	"github.com/sluice-dev/sluice/internal/testkit/bursts"
)

// checkBursts spreads each burst over both Envoys and the enforcer.
func (g *guests) checkBursts() error {
	result, err := bursts.Measure(func(user string, number int) (int, error) { return g.ask(number%len(all), "/small", user) })
	if err != nil {
		return err
	}
	if err := result.Missed(); err != nil {
		return fmt.Errorf("%w: %w", errMissed, err)
	}
	g.Say("%v", result)
	return nil
}
