package httpcheck

import (
	_ "embed"
	"net/http"
	"sync"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

const openAPIPath = "/v1/openapi.json"

//go:embed openapi.yaml
var openAPIYAML []byte

// openAPIJSON converts the description at its first use, because most enforcers never serve it.
var openAPIJSON = sync.OnceValues(func() ([]byte, error) { return yaml.YAMLToJSON(openAPIYAML) })

// serveOpenAPI answers GET /v1/openapi.json. The description is the same for all pools, so it needs no credentials.
func serveOpenAPI(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		jsonhttp.Problem(w, http.StatusMethodNotAllowed, "send GET")
		return
	}
	text, err := openAPIJSON()
	if err != nil {
		jsonhttp.Problem(w, http.StatusInternalServerError, err.Error())
		return
	}
	// WriteText appends to its argument, and all calls share this one.
	jsonhttp.WriteText(w, http.StatusOK, jsonhttp.Type, text[:len(text):len(text)])
}
