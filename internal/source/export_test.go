package source

import "time"

// PollEvery sets how often f checks its files without a notification.
func (f *Files) PollEvery(d time.Duration) { f.poll = d }

// Cached returns the numbers of documents and policies that f keeps for its next load.
func (f *Files) Cached() (documents, policies int) {
	c := f.parser.cache
	return len(c.documents.good) + len(c.documents.failed), len(c.policies.good) + len(c.policies.failed)
}
