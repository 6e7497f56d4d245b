// Package openapi compares the OpenAPI description and the examples of docs/http.md with real enforcers.
//
// It is a module of its own, so that users of Sluice do not depend on its validator.
package openapi
