//go:build race

package call

// raceEnabled is for tests that the race detector makes ten times slower.
const raceEnabled = true
