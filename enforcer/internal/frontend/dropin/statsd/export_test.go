package statsd

import "time"

// SetFailedAt moves the last error of a Sink from NewPlain.
func SetFailedAt(s Sink, at time.Time) { s.(*plain).failedAt = at }
