package program

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// BuildEnforcer is Build for the enforcer.
func BuildEnforcer(ctx context.Context, root, dir string) (string, error) {
	return Build(ctx, root, dir, "enforcer")
}

// BuildEnforcerAt is BuildAt for the enforcer.
func BuildEnforcerAt(ctx context.Context, root, commit, dir string) (string, error) {
	return BuildAt(ctx, root, commit, dir, "enforcer")
}

// Build builds cmd/NAME of the repository at root into dir, and returns the path of the binary.
func Build(ctx context.Context, root, dir, name string) (string, error) {
	binary, err := compile(ctx, root, dir, name)
	if err != nil {
		return "", err
	}
	return binary, statSources(ctx, root, name)
}

func compile(ctx context.Context, root, dir, name string) (string, error) {
	binary, err := filepath.Abs(filepath.Join(dir, name))
	if err != nil {
		return "", err
	}
	// Without symbols, linking takes half the time.
	cmd := exec.CommandContext(ctx, "go", "-C", root, "build", "-ldflags", "-s -w", "-o", binary, "./cmd/"+name)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // the race detector turns it on, and Go would compile all dependencies again
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build cmd/%s: %w\n%s", name, err, out)
	}
	return binary, nil
}

// statSources looks at each source file of a program. The cache of go test does not see what go build reads, so it would
// keep the result of a test after the program has changed.
func statSources(ctx context.Context, root, name string) error {
	const files = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{.Dir}}{{end}}`
	out, err := exec.CommandContext(ctx, "go", "-C", root, "list", "-deps", "-f", files, "./cmd/"+name).Output()
	if err != nil {
		return fmt.Errorf("list the sources of cmd/%s: %w", name, err)
	}
	for path := range strings.Lines(string(out)) {
		if _, err := os.Stat(strings.TrimSpace(path)); err != nil {
			return err
		}
	}
	return nil
}

// LastRelease returns the commit of the latest release. It is LAST_RELEASE in the Makefile at root.
func LastRelease(root string) (string, error) {
	text, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		return "", err
	}
	match := regexp.MustCompile(`(?m)^LAST_RELEASE := (\w+)`).FindSubmatch(text)
	if match == nil {
		return "", errors.New("the Makefile names no release: add the line LAST_RELEASE := COMMIT")
	}
	return string(match[1]), nil
}

// BuildAt is Build for an earlier commit. It keeps the binary in dir, and builds nothing if it is already there.
func BuildAt(ctx context.Context, root, commit, dir, name string) (string, error) {
	binary, err := filepath.Abs(filepath.Join(dir, name+"-"+commit))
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
	// It keeps today's build tag, which only removes gRPC's tracing page. Without it, all that imports gRPC would compile again.
	built, err := compile(ctx, sources, filepath.Join(sources, "bin"), name)
	if err != nil {
		return "", fmt.Errorf("commit %s: %w", commit, err)
	}
	return binary, os.Rename(built, binary)
}
