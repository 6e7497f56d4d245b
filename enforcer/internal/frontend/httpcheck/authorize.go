package httpcheck

import (
	"errors"
	"net/http"

	"github.com/sluice-dev/sluice/internal/format/jsonhttp"
)

// Authorizer decides who may use which domain and which hold. It must be safe for concurrent use. Its
// errors set their status with a method HTTPStatus() int; the default is 403.
type Authorizer interface {
	// AuthorizeDomain returns an error unless the caller may use a domain. It removes the caller's
	// credentials from the header. The namespace is for Bind.
	AuthorizeDomain(r *http.Request, domain string) (namespace string, err error)

	// Bind returns the text of a new hold for its caller.
	Bind(hold, namespace string) string

	// AuthorizeHold returns an error unless the caller may settle or renew a hold.
	AuthorizeHold(r *http.Request, hold string) error
}

// trustAll is the default Authorizer.
type trustAll struct{}

func (trustAll) AuthorizeDomain(*http.Request, string) (string, error) { return "", nil }
func (trustAll) Bind(hold, _ string) string                            { return hold }
func (trustAll) AuthorizeHold(*http.Request, string) error             { return nil }

// refuse writes the error of an Authorizer.
func refuse(w http.ResponseWriter, err error) {
	code := http.StatusForbidden
	if refusal, ok := errors.AsType[interface {
		error
		HTTPStatus() int
	}](err); ok {
		code = refusal.HTTPStatus()
	}
	jsonhttp.Refuse(w, code, err.Error())
}
