package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ErrRefused means that an enforcer does not allow a call: the credentials are missing or invalid, the
// domain is not in the caller's namespaces, or a limit refuses refunds. It is an error of configuration,
// so Options.Fallback does not apply, and repeating the call does not help. Test for it with errors.Is.
var ErrRefused = errors.New("the enforcer refuses the call")

// refusedError is an ErrRefused that keeps the gRPC status.
type refusedError struct{ status *status.Status }

func (e refusedError) Error() string              { return ErrRefused.Error() + ": " + e.status.Message() }
func (e refusedError) GRPCStatus() *status.Status { return e.status }
func (refusedError) Unwrap() error                { return ErrRefused }

// refused reports whether the error of a gRPC call is a refusal.
func refused(err error) bool {
	code := status.Code(err)
	return code == codes.Unauthenticated || code == codes.PermissionDenied
}

// markRefusal turns the error of a refused gRPC call into an ErrRefused. It returns others unchanged.
func markRefusal(err error) error {
	if !refused(err) {
		return err
	}
	return refusedError{status.Convert(err)}
}

// tokenInterval is how often the token file is read. The kubelet replaces a token at least two minutes
// before it expires.
const tokenInterval = 10 * time.Second

// tokenFile sends the token in a file with each call. It implements credentials.PerRPCCredentials.
type tokenFile struct {
	path string

	mu       sync.Mutex
	metadata map[string]string // immutable
	readAt   time.Time
}

func openTokenFile(path string) (*tokenFile, error) {
	f := &tokenFile{path: path}
	return f, f.read()
}

// read reads the file. After an error the last token stays. The caller has locked f.
func (f *tokenFile) read() error {
	f.readAt = time.Now()
	text, err := os.ReadFile(f.path)
	if err != nil {
		return err
	}
	token := strings.TrimSpace(string(text))
	if token == "" || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fmt.Errorf("%s has no token: name the file of a projected ServiceAccount token", f.path)
	}
	f.metadata = map[string]string{"sluice-token": token}
	return nil
}

// GetRequestMetadata implements credentials.PerRPCCredentials.
func (f *tokenFile) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.readAt) >= tokenInterval {
		_ = f.read() // the enforcers report it when the last token has expired
	}
	return f.metadata, nil
}

// RequireTransportSecurity implements credentials.PerRPCCredentials. A service mesh may do the encryption.
func (*tokenFile) RequireTransportSecurity() bool { return false }
