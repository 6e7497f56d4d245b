package source

import "time"

// PollEvery sets how often f checks its files without a notification.
func (f *Files) PollEvery(d time.Duration) { f.poll = d }
