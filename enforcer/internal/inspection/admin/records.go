package admin

import (
	"net/http"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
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
func handleRecords(mux *http.ServeMux, ready func() error, r Records, log *audit) {
	mux.HandleFunc("GET /v1/records", func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil { // the enforcer may lack records
			jsonhttp.Problem(w, http.StatusServiceUnavailable, err.Error())
			return
		}
		status, err := r.Status()
		writeAnswer(w, status, err)
	})
	mux.HandleFunc("PUT /v1/records/export", ask(maxBody, ready, logged(log, "an operator is exporting the usage records", r.Export)))
	mux.HandleFunc("PUT /v1/records/seed", ask(maxBody, ready, logged(log, "an operator is restoring the hash seed of a backup", r.Adopt)))
	const maxRestore = 2 * backup.MaxPiece // base64 adds a third
	mux.HandleFunc("PUT /v1/records", ask(maxRestore, ready, logged(log, "an operator is restoring usage records", r.Restore)))
}

// logged returns a function that calls step, and logs its caller.
func logged[Q, A any](log *audit, message string, step func(*Q) (*A, error)) func(*http.Request, *Q) (*A, error) {
	return func(r *http.Request, q *Q) (*A, error) {
		answer, err := step(q)
		if took(err) {
			log.once(r, message)
		}
		return answer, err
	}
}
