package rls_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/sluice-dev/sluice/enforcer/internal/frontend/rls"
)

// A connection without a complete preface would occupy memory for minutes.
func TestAnIncompletePrefaceClosesTheConnection(t *testing.T) {
	for name, preface := range map[string]string{"nothing": "", "a part": "PRI * HTTP/2.0\r\n"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				listener := bufconn.Listen(1 << 10)
				server := rls.New(rls.Options{}).GRPC()
				done := make(chan error)
				go func() { done <- server.Serve(listener) }()
				conn, err := listener.DialContext(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				if _, err := io.WriteString(conn, preface); err != nil {
					t.Fatal(err)
				}
				_, _ = io.ReadAll(conn) // until the server closes the connection
				if took := time.Since(began); took > 10*time.Second {
					t.Errorf("the server closed the connection after %v, want a few seconds", took)
				}
				server.Stop()
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}
