package program

import (
	"fmt"
	"os"
	"strings"
)

// PeakMemory returns the largest resident size of the program since its start, in bytes. It needs Linux.
func (p *Program) PeakMemory() (bytes float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(line, &bytes)
	return bytes * 1024, err
}
