// Command server is the server with the Go client that make flood runs. It forwards admitted requests to the application.
// Like the servers with the other packages, it reads its settings from the environment.
package main

import (
	"crypto/tls"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"time"

	"github.com/sluice-dev/sluice/client"
)

func main() { log.Fatal(serve()) }

func serve() (err error) {
	options := client.Options{Target: os.Getenv("SLUICE_TARGET")}
	if options.MaxWait, err = time.ParseDuration(os.Getenv("WAIT_SECONDS") + "s"); err != nil {
		return err
	}
	if os.Getenv("SSL_CERT_FILE") != "" { // Go takes the CA from there
		options.TLS = &tls.Config{}
	}
	limits, err := client.New(options)
	if err != nil {
		return err
	}
	app, err := url.Parse(os.Getenv("APP_URL"))
	if err != nil {
		return err
	}
	return http.ListenAndServe(":80", limits.Handler("shop", httputil.NewSingleHostReverseProxy(app)))
}
