package outbox

import (
	"os"
	"testing"
)

// Write replaces the function that writes to the files.
func (b *Outbox) Write(write func(*os.File, []byte) (int, error)) { b.queue.store.write = write }

// OnSync replaces the syncing of files and folders, until the test ends.
func OnSync(t *testing.T, sync func(*os.File) error) {
	syncFile = sync
	t.Cleanup(func() { syncFile = (*os.File).Sync })
}
