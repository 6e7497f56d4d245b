// Package journal stores the latest policies and peers of an enforcer on disk. A restarted
// enforcer uses them while it cannot reach the API server.
package journal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-dev/sluice/internal/process/atomicfile"
)

// maxSize is the largest record that Load accepts, in bytes. Every pool's document is smaller.
const maxSize = 256 << 20

// retryInterval is how often Run tries again after an error.
const retryInterval = 10 * time.Second

// Journal is a folder with one file for each record. You may use it concurrently. Make one with
// Open.
//
// An enforcer also works without a journal, so write errors are not returned to the caller.
// The log has one warning, and one line when the journal is complete again.
type Journal struct {
	dir    string
	log    *slog.Logger
	failed atomic.Bool // the last write failed

	mu      sync.Mutex
	unsaved map[Record][]byte // records that are not written yet
}

// Record names a record.
type Record string

// The records of an enforcer.
const (
	Document Record = "document" // an encoded policy document
	Peers    Record = "peers"    // one address per line

	TokenKeys Record = "token-keys" // the public keys of ServiceAccount tokens, as a JSON Web Key Set
)

func (j *Journal) path(r Record) string { return filepath.Join(j.dir, string(r)) }

// Open returns the journal in a folder. It creates the folder if it does not exist, and checks
// whether it can write there.
func Open(dir string, log *slog.Logger) *Journal {
	j := &Journal{dir: dir, log: log, unsaved: map[Record][]byte{}}
	j.write()
	return j
}

// Save replaces a record. If that fails, Run tries again. If the enforcer crashes meanwhile, the
// record has either the complete old content or the complete new one.
func (j *Journal) Save(r Record, content []byte) {
	if j == nil {
		return
	}
	j.mu.Lock()
	j.unsaved[r] = content
	j.mu.Unlock()
	j.write()
}

// Failed reports whether the journal cannot be written. It then has old records, or none.
func (j *Journal) Failed() bool { return j != nil && j.failed.Load() }

// Run writes records again after an error, until ctx ends.
func (j *Journal) Run(ctx context.Context) {
	if j == nil {
		return
	}
	retry := time.NewTicker(retryInterval)
	defer retry.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-retry.C:
			if j.Failed() {
				j.write()
			}
		}
	}
}

// write writes the records that are not written yet. Without such records, it checks whether it could
// write one. It creates the folder if it does not exist.
func (j *Journal) write() {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := os.MkdirAll(j.dir, 0o700)
	switch {
	case err != nil:
	case len(j.unsaved) == 0:
		err = j.probe()
	default:
		err = j.writeUnsaved()
	}
	switch failed := err != nil; {
	case failed == j.failed.Swap(failed):
	case failed:
		j.log.Warn("cannot write the journal; if the enforcer restarts while the API server is down, it has old policies or none", "journal", j.dir, "error", err)
	default:
		j.log.Info("the journal is complete again", "journal", j.dir)
	}
}

// writeUnsaved writes the records in j.unsaved. Those with an error stay there. The caller holds mu.
func (j *Journal) writeUnsaved() (err error) {
	for r, content := range j.unsaved {
		replaceErr := atomicfile.Write(j.path(r), func(w io.Writer) error {
			_, err := w.Write(content)
			return err
		})
		if replaceErr != nil {
			err = errors.Join(err, replaceErr)
			continue
		}
		delete(j.unsaved, r)
	}
	return err
}

// probe checks whether a file can be written in the folder.
func (j *Journal) probe() error {
	probe, err := os.CreateTemp(j.dir, ".probe.*")
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}

// Load returns the latest content of a record, or nil before the first Save.
func (j *Journal) Load(r Record) ([]byte, error) {
	if j == nil {
		return nil, nil
	}
	f, err := os.Open(j.path(r))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	defer func() { _ = f.Close() }() // a failed Close loses no data
	content, err := io.ReadAll(io.LimitReader(f, maxSize+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("journal: %w", err)
	case len(content) > maxSize:
		return nil, fmt.Errorf("journal: %s is larger than %d bytes: delete it", f.Name(), maxSize)
	}
	return content, nil
}
