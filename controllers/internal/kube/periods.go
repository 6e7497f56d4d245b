package kube

import (
	"time"

	"github.com/sluice-dev/sluice/internal/policy"
)

// OneDay is the shortest period whose counts users expect to survive a stop of all enforcers.
const OneDay = 24 * time.Hour

// PeriodOf returns the usual length of a rate.per, or 0 for an empty one.
func PeriodOf(per string) time.Duration {
	length, calendar, err := policy.ParsePer(per)
	switch {
	case err != nil:
		return 0
	case calendar != 0:
		return calendar.Nominal().Duration()
	}
	return length.Duration()
}
