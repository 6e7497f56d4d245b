package seal

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/process/follow"
)

// File keeps the keys of a Ring equal to those in a file. A nil File has no keys. Make one with
// OpenFile.
type File struct {
	path  string
	files *follow.Files // the one at path
	log   *slog.Logger
	ring  *Ring
	parse func(text []byte) ([]gossipkey.Key, error)
}

// OpenFile reads the keys in a file, in the format of gossipkey.Parse. Its error says what is
// wrong with the file.
func OpenFile(path string, log *slog.Logger) (*File, error) {
	return (&File{path: path, log: log, parse: gossipkey.Parse}).open()
}

func (f *File) open() (*File, error) {
	files, texts, err := follow.Open(f.path)
	if err != nil {
		return nil, fmt.Errorf("%w: name a file that contains only the keys of the pool", err)
	}
	keys, err := f.parse(texts[0])
	if err != nil {
		return nil, err
	}
	ring, err := NewRing(keys...)
	if err != nil {
		return nil, err
	}
	f.files = files
	f.ring = ring
	f.warnOfPlain()
	return f, nil
}

// Ring returns the keys, which change while Run runs. It returns nil if f is nil.
func (f *File) Ring() *Ring {
	if f == nil {
		return nil
	}
	return f.ring
}

// Run watches the file until ctx ends. Changed keys are used within seconds. While the file is
// missing or invalid, the last valid keys stay in force.
func (f *File) Run(ctx context.Context) {
	if f == nil {
		return
	}
	f.files.Run(ctx, func(texts [][]byte, err error) {
		if err == nil {
			err = f.apply(texts[0])
		}
		if err != nil {
			f.log.Error("the gossip key file is invalid; the last valid keys stay in force", "file", f.path, "error", err)
		}
	})
}

// apply replaces the keys of the ring if text has others.
func (f *File) apply(text []byte) error {
	keys, err := f.parse(text)
	if err != nil || slices.Equal(keys, f.ring.Keys()) {
		return err
	}
	if err := f.ring.Set(keys); err != nil {
		return err
	}
	f.log.Info("gossip keys changed", "file", f.path, "keys", len(keys), "seals", keys[0].String())
	f.warnOfPlain()
	return nil
}

func (f *File) warnOfPlain() {
	if f.ring.load().acceptsPlain() {
		f.log.Warn("the gossip key file has the line plain, so any host that reaches the gossip port can read and change the counts: "+
			"once all enforcers have the key, move it above that line on all of them, and then delete the line", "file", f.path)
	}
}
