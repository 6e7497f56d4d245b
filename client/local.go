package client

import (
	"context"
	"time"

	limitsv1 "github.com/sluice-dev/sluice/api/limits/v1"
)

// local is an Enforcer in this process. A limit with sharing Exact may ask others, so it needs the
// timeout too.
type local struct {
	Enforcer
	backlog *backlog
}

// Check implements Enforcer.
func (l local) Check(ctx context.Context, r *limitsv1.Request) (*limitsv1.Decision, error) {
	if r.GetWait() != nil { // ctx has the timeout
		return l.Enforcer.Check(answerBy{ctx, turnEnd(r).Add(l.backlog.timeout + l.backlog.extension())}, r)
	}
	work := timePerCheck + sizeOf(r).work()
	l.backlog.add(work)
	defer l.backlog.add(-work)
	now := time.Now()
	limited := l.backlog.newDeadline(ctx, now, true)
	defer limited.stop()
	d, err := l.Enforcer.Check(answerBy{limited.Context, now.Add(l.backlog.timeout + l.backlog.extension())}, r)
	if err != nil && limited.expired() {
		err = errNoAnswer
	}
	return d, err
}

// answerBy is a context that asks for an answer by some time, but does not end then.
type answerBy struct {
	context.Context
	time time.Time
}

// Deadline implements context.Context.
func (a answerBy) Deadline() (time.Time, bool) {
	if outer, ok := a.Context.Deadline(); ok && outer.Before(a.time) {
		return outer, true
	}
	return a.time, true
}
