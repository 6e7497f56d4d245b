package policy

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/limit/decide"
	"github.com/sluice-dev/sluice/internal/limit/timezone"
)

// limitParams returns the parameters of a limit's own rate or number of slots.
func limitParams(f *faults, field string, l *Limit) decide.Params {
	if l.Strict && (l.Algorithm != SlidingWindow || l.InFlight != nil) {
		f.add(field+".strict", "strict belongs to a rate with algorithm SlidingWindow: remove it, or use SlidingWindow")
	}
	if l.InFlight == nil {
		return rateParams(f, field, l, l.Rate, l.Burst)
	}
	checkKeepAbandoned(f, field+".inFlight.keepAbandoned", l)
	timeout, calendar, err := ParsePer(l.InFlight.Timeout)
	if err != nil || calendar != 0 {
		f.add(field+".inFlight", "timeout is %q: use a duration such as 10m", l.InFlight.Timeout)
		return decide.Params{}
	}
	return slotParams(f, field+".inFlight", l.InFlight.Requests, timeout)
}

// slotParams returns the parameters that describe a number of requests in flight.
func slotParams(f *faults, field string, requests int64, timeout limit.Span) decide.Params {
	if timeout == 0 {
		return decide.Params{} // the limit is invalid, and already has an error
	}
	if requests < 1 || requests > int64(decide.MaxRequests) {
		f.add(field, "requests is %d: use 1 to %d", requests, decide.MaxRequests)
		return decide.Params{}
	}
	params, err := decide.FixedWindow(limit.Amount(requests), timeout)
	if err != nil {
		f.addErr(field, err)
	}
	return params
}

func rateParams(f *faults, field string, l *Limit, r Rate, burst int64) decide.Params {
	params, err := compileRate(f, field, l, r, burst)
	if params != (decide.Params{}) && (r.TimeZone != "" || r.StartDay != 0) {
		zone, zoneErr := timezone.Load(r.TimeZone)
		if zoneErr != nil {
			f.addErr(field+".rate.timeZone", zoneErr)
		}
		params, err = params.StartingOn(int(cmp.Or(r.StartDay, 1)), zone)
	}
	if err != nil {
		f.addErr(field+".rate", err)
	}
	checkGlobalRate(f, field+".rate", l, &params)
	return params
}

func compileRate(f *faults, field string, l *Limit, r Rate, burst int64) (decide.Params, error) {
	per, calendar, err := ParsePer(r.Per)
	if err != nil {
		f.addErr(field+".rate.per", err)
		return decide.Params{}, nil
	}
	requests := limit.Amount(r.Requests)
	algorithm := l.Algorithm
	if algorithm == FairShare {
		algorithm = TokenBucket // for the total, see divide
	}
	if calendar != 0 && algorithm != FixedWindow {
		return decide.Params{}, fmt.Errorf("a rate per %s needs algorithm FixedWindow: use it, or a duration such as 24h", calendar)
	}
	if burst != 0 && algorithm != TokenBucket {
		return decide.Params{}, errors.New("burst belongs to algorithm TokenBucket: remove it, or use TokenBucket")
	}
	switch {
	case algorithm == TokenBucket && burst == 0:
		return decide.TokenBucket(requests, per, requests)
	case algorithm == TokenBucket:
		return decide.TokenBucket(requests, per, limit.Amount(burst))
	case algorithm == SlidingWindow && l.Strict:
		return decide.StrictWindow(requests, per)
	case algorithm == SlidingWindow:
		return decide.SlidingWindow(requests, per)
	case algorithm == FixedWindow && calendar != 0:
		return decide.CalendarWindow(requests, calendar)
	case algorithm == FixedWindow:
		return decide.FixedWindow(requests, per)
	}
	f.add(field+".algorithm", "%q: use TokenBucket, SlidingWindow, FixedWindow or FairShare", algorithm)
	return decide.Params{}, nil
}
