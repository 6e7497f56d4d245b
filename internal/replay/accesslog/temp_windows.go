package accesslog

import (
	"crypto/rand"
	"os"
	"path/filepath"

	"golang.org/x/sys/windows"
)

// createTemp returns a file that Windows deletes however the process ends.
func createTemp() (*os.File, error) {
	name := filepath.Join(os.TempDir(), "sluice-log-"+rand.Text())
	return os.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL|windows.O_FILE_FLAG_DELETE_ON_CLOSE, 0o600)
}
