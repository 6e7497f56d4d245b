package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"sigs.k8s.io/yaml"
)

// explain asks "kubectl sluice explain" whether the case's limit applies to a token with this value of the claim.
func (b bed) explain(ctx context.Context, c *routeCase, value string) (bool, error) {
	policy := gateway{namespace: "shop"}.policy(c.name, onRoute, c.limit())
	text, err := yaml.Marshal(policy.manifest())
	if err != nil {
		return false, err
	}
	path := filepath.Join(b.folder, "explained.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		return false, err
	}
	command := exec.CommandContext(ctx, filepath.Join(b.folder, "bin", "kubectl-sluice"), "explain", "-f", path,
		"--front-end", "envoy-gateway",
		"--header", caseHeader+": "+c.name,
		"--header", clientHeader+": alice",
		"--claim", c.reads+"="+value)
	output, err := command.CombinedOutput()
	switch {
	case err != nil:
		return false, fmt.Errorf("%s: %w\n%s", command, err, output)
	case strings.Contains(string(output), "1 of 1 limits"):
		return true, nil
	case strings.Contains(string(output), "0 of 1 limits"):
		return false, nil
	default:
		return false, fmt.Errorf("%s does not say how many limits apply:\n%s", command, output)
	}
}
