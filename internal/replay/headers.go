package replay

import (
	"slices"

	"github.com/sluice-dev/sluice/internal/request/canonical"
	"github.com/sluice-dev/sluice/internal/request/headers"
)

// loggedHeaders finds no other spelling of a header that the log lacks, because that spelling may be the log's own:
// nginx has one variable for Api-Key and Api_Key. The replay warns of the missing header instead.
type loggedHeaders struct {
	*canonical.Headers
	logHas func(name string) bool
}

// Respelled implements headers.Speller.
func (h *loggedHeaders) Respelled(s *headers.Spellings) []string {
	return slices.DeleteFunc(h.Headers.Respelled(s), func(name string) bool { return !h.logHas(name) })
}
