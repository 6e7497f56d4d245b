package enforcer

import (
	"context"
	"time"
)

// AnswerUntil makes a stopping enforcer answer until ctx ends, instead of for
// lifecycle.NoticeTime.
func (e *Enforcer) AnswerUntil(ctx context.Context) {
	e.notice = func() <-chan time.Time {
		ended := make(chan time.Time)
		context.AfterFunc(ctx, func() { close(ended) })
		return ended
	}
}
