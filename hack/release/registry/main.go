// Command registry is a container registry for tests. It keeps images in memory, and has neither
// TLS nor authentication.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/registry"
)

func main() {
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-") {
		fmt.Println("Serves one container registry for tests at each of the addresses:\n  registry 127.0.0.1:5000 [::1]:5000")
		return
	}
	handler := registry.New()
	failed := make(chan error)
	for _, address := range os.Args[1:] {
		go func() { failed <- http.ListenAndServe(address, handler) }()
	}
	log.Fatal(<-failed)
}
