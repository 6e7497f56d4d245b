// Command module is a shared library that Envoy loads as a dynamic module. It runs an enforcer inside
// Envoy, so a request needs no call over the network. `make module` builds it.
//
// Envoy calls the functions in hooks.c, which call those in the files export*.go. All other files are plain Go.
// They know nothing about Envoy's interface.
package main

import (
	"fmt"
	"os"
)

func main() {
	fmt.Fprintln(os.Stderr, "this is a library for Envoy, not a program: build it with make module, and see docs/envoy.md")
	os.Exit(2)
}
