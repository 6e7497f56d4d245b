package program

import (
	"fmt"
	"os"
	"strings"
)

// Memory returns the resident size of the program, in bytes. It needs Linux.
func (p *Program) Memory() (bytes float64, err error) { return p.sizeInStatus("VmRSS:") }

// PeakMemory returns the largest value of Memory since the program's start.
func (p *Program) PeakMemory() (bytes float64, err error) { return p.sizeInStatus("VmHWM:") }

func (p *Program) sizeInStatus(field string) (bytes float64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0, fmt.Errorf("the memory of %s is read from Linux's /proc: %w", p.Name, err)
	}
	_, line, _ := strings.Cut(string(status), field)
	_, err = fmt.Sscan(line, &bytes)
	return bytes * 1024, err
}
