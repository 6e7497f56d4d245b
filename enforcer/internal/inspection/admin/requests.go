package admin

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

// defaultRequests is the highest number of requests in an answer without ?limit=.
const defaultRequests = 100

// showRequests answers GET /v1/requests?domain=DOMAIN&limit=N. Both parameters are optional.
func showRequests(o *Options) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		limit := defaultRequests
		if text := query.Get("limit"); text != "" {
			var err error
			if limit, err = strconv.Atoi(text); err != nil || limit < 1 {
				jsonhttp.Problem(w, http.StatusBadRequest, fmt.Sprintf("limit=%q: write a number above 0", text))
				return
			}
		}
		jsonhttp.Write(w, http.StatusOK, jsonhttp.Type, o.viewOf(r).requests(query.Get("domain"), limit))
	}
}
