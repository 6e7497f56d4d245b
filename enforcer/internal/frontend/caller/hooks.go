package caller

import (
	"context"
	"net/http"
)

// AuthorizeDomain implements httpcheck.Authorizer and rls.Authorizer.
func (f *Frontend) AuthorizeDomain(r *http.Request, domain string) (namespace string, err error) {
	c := f.HTTP(r)
	return c.Domain(domain)
}

// AuthorizeHold implements httpcheck.Authorizer.
func (f *Frontend) AuthorizeHold(r *http.Request, handle string) error {
	c := f.HTTP(r)
	return c.Hold(handle)
}

// AuthorizeGRPC implements rls.Authorizer.
func (f *Frontend) AuthorizeGRPC(ctx context.Context, domain string) error {
	c := f.GRPC(ctx)
	_, err := c.Domain(domain)
	return err
}
