//go:build !windows

package accesslog

import "os"

// createTemp returns a file without a name, so nothing is left of it however the process ends.
func createTemp() (*os.File, error) {
	f, err := os.CreateTemp("", "sluice-log-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}
