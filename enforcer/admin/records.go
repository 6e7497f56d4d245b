package admin

import (
	"net/http"

	"github.com/sluice-dev/sluice/enforcer/backup"
	"github.com/sluice-dev/sluice/enforcer/jsonhttp"
)

// Records reads and restores usage records, see package backup. Its errors are a backup.Conflict, or as for an Inspector.
type Records interface {
	// Status describes the records and the pool.
	Status() (*backup.Status, error)

	// Export returns one part of the records.
	Export(*backup.Selection) (*backup.Part, error)

	// Adopt makes the pool use the hash seed of a backup.
	Adopt(*backup.Adoption) (*backup.Status, error)

	// Restore merges rows of a backup, and waits until their keepers have them.
	Restore(*backup.Piece) (*backup.Restored, error)
}

// handleRecords adds the paths of package backup.
func handleRecords(mux *http.ServeMux, ready func() error, r Records) {
	mux.HandleFunc("GET /v1/records", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil { // the enforcer may lack records
			jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		status, err := r.Status()
		writeAnswer(w, status, err)
	})
	mux.HandleFunc("PUT /v1/records/export", ask(ready, r.Export))
	mux.HandleFunc("PUT /v1/records/seed", ask(ready, r.Adopt))
	mux.HandleFunc("PUT /v1/records", askUpTo(2*backup.MaxPiece, ready, r.Restore)) // base64 adds a third
}
