// Package console tests the console of the enforcers and the page of a replay in a browser: `make console`.
// It also runs the manual's recipes between real clients and real applications: `make applications`.
// It is a module of its own, because the product does not need a browser.
package console
