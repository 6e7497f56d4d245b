//go:build !linux

package processes

// pinToCPU lets the package compile on systems where its clusters cannot run.
func pinToCPU(int) {}
