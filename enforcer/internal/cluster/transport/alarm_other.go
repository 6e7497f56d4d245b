//go:build !linux

package transport

import "time"

// alarm cannot be set on these systems, so the driver uses the timers of the runtime.
type alarm struct{}

func newAlarm(func()) *alarm { return nil }

func (*alarm) set(_, _ time.Time) bool { return false }

func (*alarm) close() {}
