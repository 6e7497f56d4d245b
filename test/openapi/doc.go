// Package openapi compares the OpenAPI description with real enforcers.
//
// It is a module of its own, so that users of Sluice do not depend on its validator.
package openapi
