package launch

import (
	"fmt"
	"os"
	"strings"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// Memory returns the current and the highest resident memory of a program in bytes.
func Memory(p *program.Program) (now, most float64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		return 0, 0, fmt.Errorf("the memory of %s is read from Linux's /proc: %w", p.Name, err)
	}
	if _, err := fmt.Sscanf(lineOf(string(text), "VmRSS:"), "%f", &now); err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscanf(lineOf(string(text), "VmHWM:"), "%f", &most)
	return now * 1024, most * 1024, err
}

// lineOf returns the rest of the line after a name, as in /proc/PID/status.
func lineOf(text, name string) string {
	_, after, _ := strings.Cut(text, name)
	line, _, _ := strings.Cut(after, "\n")
	return strings.TrimSpace(line)
}
