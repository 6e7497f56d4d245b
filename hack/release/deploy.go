package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// deploy builds the images, brings them to the cluster, installs them, and waits until they run.
// It checks the cluster and the registry first, because the build can take minutes.
func (o *options) deploy(ctx context.Context) error {
	c, err := o.selectCluster(ctx)
	if err != nil {
		return err
	}
	o.say("installing version %s in the context %s", o.version, c.context)
	nodes, err := c.platforms(ctx)
	if err != nil {
		return err
	}
	if len(o.platforms) == 0 {
		o.platforms = nodes
	}
	deliver := o.loadIntoKind
	if o.kind == "" {
		deliver = o.push
		if err := o.checkRegistry(); err != nil {
			return err
		}
	}
	manifest, err := o.writeManifest(o.out)
	if err != nil {
		return err
	}
	archives, err := o.writeImages(ctx, o.out+"/images", "./cmd/manager", "./cmd/enforcer")
	if err != nil {
		return err
	}
	if err := deliver(ctx, archives); err != nil {
		return err
	}
	o.say("applying %s", manifest)
	if _, err := c.kubectl(ctx, "apply", "--server-side", "-f", manifest); err != nil {
		return fmt.Errorf("%w\nIf another tool installed Sluice, read \"Change how you install\" in docs/install.md. To take over, run:\n"+
			"kubectl --context %s apply --server-side --force-conflicts -f %s", err, c.context, manifest)
	}
	return o.awaitRollout(ctx, c)
}

// selectCluster returns the kind cluster, or else the current context of kubectl.
func (o *options) selectCluster(ctx context.Context) (cluster, error) {
	if o.kind == "" {
		current, err := output(exec.CommandContext(ctx, "kubectl", "config", "current-context"))
		if err != nil {
			return cluster{}, fmt.Errorf("%w\nSelect a cluster with kubectl, or try Sluice without one: make standalone", err)
		}
		return cluster{current}, nil
	}
	list, err := output(exec.CommandContext(ctx, "kind", "get", "clusters"))
	if err != nil {
		return cluster{}, err
	}
	if names := strings.Fields(list); !slices.Contains(names, o.kind) {
		return cluster{}, fmt.Errorf("KIND=%s: kind has the clusters %q: choose one, or run: kind create cluster --name %[1]s", o.kind, names)
	}
	return cluster{"kind-" + o.kind}, nil
}

func (o *options) loadIntoKind(ctx context.Context, archives []string) error {
	for _, file := range archives {
		o.say("loading %s into the nodes", file)
		if _, err := output(exec.CommandContext(ctx, "kind", "load", "image-archive", file, "--name", o.kind)); err != nil {
			return err
		}
	}
	return nil
}

// cluster is a context of kubectl. Every command names it, because the user may switch to another
// context during the build.
type cluster struct{ context string }

func (c cluster) kubectl(ctx context.Context, args ...string) (string, error) {
	return output(exec.CommandContext(ctx, "kubectl", append([]string{"--context", c.context}, args...)...))
}

// list returns the objects that kubectl get prints.
func list[T any](ctx context.Context, c cluster, args ...string) ([]T, error) {
	text, err := c.kubectl(ctx, slices.Concat([]string{"get"}, args, []string{"-o", "json", "--request-timeout=30s"})...)
	if err != nil {
		return nil, err
	}
	var result struct{ Items []T }
	err = json.Unmarshal([]byte(text), &result)
	return result.Items, err
}

// platforms returns the platforms of the Linux nodes. A cluster that adds nodes on demand may
// have none.
func (c cluster) platforms(ctx context.Context) (all platforms, err error) {
	type node struct {
		Status struct {
			NodeInfo struct{ OperatingSystem, Architecture string }
		}
	}
	nodes, err := list[node](ctx, c, "nodes")
	var names []string
	for _, n := range nodes {
		if info := n.Status.NodeInfo; info.OperatingSystem == "linux" {
			names = append(names, "linux/"+info.Architecture)
		}
	}
	if err == nil && len(names) > 0 {
		err = all.Set(strings.Join(names, ","))
	}
	return all, err
}

// output runs a command and returns its standard output. An error includes standard error.
func output(cmd *exec.Cmd) (string, error) {
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return "", fmt.Errorf("%s is not in PATH: install it", cmd.Args[0])
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(cmd.Args, " "), err, strings.TrimSpace(string(failed.Stderr)))
	}
	return strings.TrimSpace(string(out)), err
}
