//go:build !linux

package main

import (
	"errors"
	"time"
)

var errNeedsLinux = errors.New("measuring the CPU time of enforcers needs Linux: run this in a Linux container or virtual machine")

func (*process) cpu() (time.Duration, error) { return 0, errNeedsLinux }

func (*process) wakeUps() (float64, error) { return 0, errNeedsLinux }

func (*process) pin(int) error { return errNeedsLinux }

func sleepUntil(due time.Time) { time.Sleep(time.Until(due)) }
