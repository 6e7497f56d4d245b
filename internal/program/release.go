package program

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// BuildEnforcerAt builds the enforcer of an earlier commit of the repository at root, and returns the path of
// the binary. It keeps the binary in dir, and builds nothing if it is already there.
func BuildEnforcerAt(ctx context.Context, root, commit, dir string) (string, error) {
	binary, err := filepath.Abs(filepath.Join(dir, "enforcer-"+commit))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(binary); err == nil {
		return binary, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	sources, err := os.MkdirTemp(filepath.Dir(binary), "sources-") // beside the binary, so that it can be renamed
	if err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(sources) }()
	archive := filepath.Join(sources, "sources.tar")
	if out, err := exec.CommandContext(ctx, "git", "-C", root, "archive", "--output", archive, commit).CombinedOutput(); err != nil {
		return "", fmt.Errorf("read commit %s (a shallow clone needs git fetch --unshallow): %w\n%s", commit, err, out)
	}
	if out, err := exec.CommandContext(ctx, "tar", "-xf", archive, "-C", sources).CombinedOutput(); err != nil {
		return "", fmt.Errorf("unpack commit %s: %w\n%s", commit, err, out)
	}
	built, err := BuildEnforcer(ctx, sources, filepath.Join(sources, "bin"))
	if err != nil {
		return "", fmt.Errorf("commit %s: %w", commit, err)
	}
	return binary, os.Rename(built, binary)
}
