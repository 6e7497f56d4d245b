//go:build !linux

package stall

// pinToCPU lets the package compile on other systems.
func pinToCPU(int) {}
