package rollouts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// period is the time for which a control group gets its quota of CPU, in microseconds. It is the default of Kubernetes.
const period = 100_000

// cgroup is a control group for one process. A quota stands in for a busy node, where a pod gets only what it requests.
type cgroup struct {
	folder string
	isV1   bool
}

func newCgroup(name string) (*cgroup, error) {
	root := "/sys/fs/cgroup/cpu"
	_, err := os.Stat(filepath.Join(root, "cpu.cfs_quota_us"))
	isV1 := !errors.Is(err, fs.ErrNotExist)
	if !isV1 {
		root = "/sys/fs/cgroup"
	}
	g := &cgroup{folder: filepath.Join(root, fmt.Sprintf("sluice-%d-%s", os.Getpid(), name)), isV1: isV1}
	if err := os.Mkdir(g.folder, 0o755); err != nil {
		return nil, fmt.Errorf("this test limits the CPU with control groups, so run it as root on Linux: %w", err)
	}
	return g, nil
}

func (g *cgroup) write(file string, value any) error {
	return os.WriteFile(filepath.Join(g.folder, file), fmt.Append(nil, value), 0o644)
}

func (g *cgroup) add(pid int) error { return g.write("cgroup.procs", pid) }

// limit sets the quota. 0 cores remove it.
func (g *cgroup) limit(cores float64) error {
	file := "cpu.max"
	none := "max"
	if g.isV1 {
		file = "cpu.cfs_quota_us"
		none = "-1"
	}
	if cores == 0 {
		return g.write(file, none)
	}
	return g.write(file, int(cores*period))
}

// remove deletes the group. Its process must have ended.
func (g *cgroup) remove() error { return os.Remove(g.folder) }
