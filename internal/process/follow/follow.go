// Package follow watches files that change while the program runs: policies, tables, keys and certificates.
//
// All callers follow one rule. If a new version is unusable, they keep the last good one, and say why.
package follow

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"

	"github.com/sluice-dev/sluice/internal/process/network"
)

// Versions names contents of files in words that are the same for all enforcers.
type Versions struct {
	InForce  []string // only those that an enforcer with an earlier version might reject
	Rejected []string
}

// Add adds the versions of other files.
func (v *Versions) Add(o Versions) {
	v.InForce = append(v.InForce, o.InForce...)
	v.Rejected = append(v.Rejected, o.Rejected...)
}

// Options configure a Watcher.
type Options struct {
	// Look returns a text that changes whenever the files do, such as a hash of their contents or the error of reading them.
	Look func() string

	// Every is the time between two looks.
	Every time.Duration

	// Settle is how long the files must stay the same before they are read. An editor makes several changes to save a
	// file, and a certificate may arrive before its key.
	Settle time.Duration

	// Folder, if set, adds a look whenever the system reports a change in it. Some file systems report none. It needs Log.
	Folder string
	Log    *slog.Logger
}

// Watcher tells when files have changed. Make one with Watch.
type Watcher struct {
	Options
	reported string // the look of the files that the caller has read
	again    chan struct{}
}

// Watch takes a first look. Read the files after this call, so that no change is missed.
func Watch(o Options) *Watcher {
	return &Watcher{Options: o, reported: o.Look(), again: make(chan struct{}, 1)}
}

// Again makes Run report the files although they have not changed. It is safe for concurrent use.
func (w *Watcher) Again() {
	select {
	case w.again <- struct{}{}:
	default:
	}
}

// Run calls changed each time the files have changed and settled, until ctx ends.
func (w *Watcher) Run(ctx context.Context, changed func()) {
	events, failures, stop := w.notifications()
	defer stop()
	due := time.NewTimer(w.Settle)
	defer due.Stop()
	seen := w.reported
	var notified, again bool
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.again:
			again = true
		case <-events:
		case err := <-failures:
			w.Log.Debug("changes of files may have gone unnoticed", "folder", w.Folder, "error", err)
		case <-due.C:
			before := seen
			seen = w.Look()
			notified = false
			if seen != before {
				due.Reset(w.Settle)
				continue
			}
			if seen != w.reported || again {
				w.reported = seen
				again = false
				changed()
			}
			due.Reset(w.Every)
			continue
		}
		if !notified { // a busy folder must not put the look off forever
			notified = true
			due.Reset(w.Settle)
		}
	}
}

// notifications watches the Folder. The channels are nil if that is not possible.
func (w *Watcher) notifications() (events <-chan fsnotify.Event, failures <-chan error, stop func()) {
	if w.Folder == "" || network.Replacement() != nil { // the wait in a system call would stop the virtual time of a test
		return nil, nil, func() {}
	}
	system, err := fsnotify.NewWatcher()
	if err == nil {
		stop = func() { _ = system.Close() } // it has only read
		if err = system.Add(w.Folder); err == nil {
			return system.Events, system.Errors, stop
		}
		stop()
	}
	w.Log.Warn("cannot watch the files for changes; checking them regularly instead", "folder", w.Folder, "every", w.Every, "error", err)
	return nil, nil, func() {}
}

// Describe is a Look for a file that is too large to read each time. It includes the target of links, because the kubelet
// replaces a mounted file by changing them.
func Describe(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return err.Error()
	}
	target, _ := filepath.EvalSymlinks(path) // a pipe has none
	return fmt.Sprintln(target, info.Size(), info.Mode(), info.ModTime().UnixNano())
}
