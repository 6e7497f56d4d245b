package transport

import (
	"testing"
	"time"
)

func TestAnAlarmRingsAtTheTimeThatWasSetLast(t *testing.T) {
	rings := make(chan struct{}, 1)
	a := newAlarm(func() { signal(rings) })
	defer a.close()
	<-rings // its goroutine has started
	for range 3 {
		now := time.Now()
		at := now.Add(2 * time.Millisecond)
		if !a.set(now, now.Add(time.Hour)) || !a.set(now, at) {
			t.Fatal("the alarm cannot be set")
		}
		<-rings
		if early := time.Until(at); early > 0 {
			t.Errorf("it rang %v early", early)
		}
	}
}
