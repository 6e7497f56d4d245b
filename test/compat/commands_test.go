package compat

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// run runs a program with arguments that are separated by spaces. It returns the exit code and the standard output.
func (s *side) run(binary, args string) (answer, []byte) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), binary, strings.Fields(s.expand(args))...)
	cmd.Env = append(os.Environ(), program.NoDefaultStorage)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); !errors.As(err, new(*exec.ExitError)) {
		must(s.t, err)
	}
	a := answer{"status": strconv.Itoa(cmd.ProcessState.ExitCode())}
	if !cmd.ProcessState.Success() && stderr.Len() > 0 {
		a["stderr.message"] = strconv.Quote(stderr.String())
	}
	return a, stdout.Bytes()
}

// output is run with the fields of the output.
func (s *side) output(binary, args string) answer {
	a, text := s.run(binary, args)
	a.addText("stdout", text)
	return a
}

// plugin is a step with a command of the plugin.
func (c *comparison) plugin(name, want, args string) {
	c.t.Helper()
	c.step("plugin "+name, want, func(s *side) answer { return s.output(s.plugin, args) })
}

var (
	flagInHelp    = regexp.MustCompile(`(?m)^ +(?:-\w, )?--?\w[\w-]*`)
	commandInHelp = regexp.MustCompile(`(?m)^  ([a-z]+)   +\w`)
)

// commandLines compares the flags in the help of each command, and the exit codes for wrong ones.
func (c *comparison) commandLines() {
	flags := func(s *side, binary, args string) answer {
		a, text := s.run(binary, args+" --help")
		for _, names := range flagInHelp.FindAllString(string(text), -1) {
			for name := range strings.SplitSeq(names, ",") {
				a["flag."+strings.TrimSpace(name)] = "exists"
			}
		}
		if len(a) == 1 && args != "version" {
			c.t.Errorf("%s %s --help lists no flag", binary, args)
		}
		return a
	}
	c.step("enforcer --help", "0", func(s *side) answer { return flags(s, s.enforcer, "") })
	for _, tc := range [][2]string{
		{"--version", "0"},
		{"--nothing", "2"},
		{"--log-level info", "1"},
		{"--max-keys many", "2"},
		{"--policies testdata/nothing.yaml", "1"},
		{"--policies testdata/invalid.yaml", "1"},
	} {
		const closed = "--http-listen 127.0.0.1:0 --rls-listen off --admin-listen off --gossip-listen 127.0.0.1:0 "
		c.step("enforcer "+tc[0], tc[1], func(s *side) answer { return s.output(s.enforcer, closed+tc[0]) })
	}
	_, help := c.old.run(c.old.plugin, "--help")
	commands := commandInHelp.FindAllStringSubmatch(string(help), -1)
	if len(commands) == 0 {
		c.t.Error("the help of the plugin lists no command")
	}
	for _, command := range commands {
		c.step("plugin "+command[1]+" --help", "0", func(s *side) answer { return flags(s, s.plugin, command[1]) })
	}
	c.plugin("with an unknown command", "2", "nothing")
	c.plugin("with an unknown flag", "2", "explain --nothing")
	c.plugin("without a cluster", "1", "members")
	c.plugin("lists blockers without a release", "2", "blockers")
	c.plugin("lists blockers without a cluster", "1", "blockers 0.10")
	c.plugin("version", "0", "version")
}

func (c *comparison) pluginWithFiles() {
	const explain, replay = "explain -n shop -f testdata/policies.yaml ", "replay -f testdata/replay.yaml testdata/access.txt "
	c.plugin("explains a file", "0", explain+"bucket -H X-Api-Key:gold --descriptor user=a -o json")
	c.plugin("takes a namespace before the command", "0", "-n shop explain -f testdata/policies.yaml bucket -o json")
	c.plugin("explains a file as text", "0", explain+"bucket")
	c.plugin("explains a route", "0", explain+"httproute/login --source 192.0.2.1 -o json")
	c.plugin("explains an unknown policy", "1", explain+"nothing")
	c.plugin("explains an invalid file", "1", "explain -n shop -f testdata/invalid.yaml invalid")
	c.plugin("replays", "0", replay+"-o json")
	c.plugin("replays with too many denials", "3", replay+"--max-denied 1%")
	c.plugin("replays a missing log", "1", "replay -f testdata/replay.yaml testdata/nothing.txt")
	c.plugin("runs a test that passes", "0", "test testdata/passes_test.yaml")
	c.plugin("runs a test that fails", "1", "test testdata/fails_test.yaml")
	c.plugin("runs a test with a warning", "0", "test testdata/warns_test.yaml")
	c.plugin("runs a strict test with a warning", "1", "test --strict testdata/warns_test.yaml")
	c.plugin("runs a strict test that expects an empty key", "0", "test --strict testdata/strict_test.yaml")
	c.plugin("explains slots for a front end without them", "0", explain+"slots --front-end forward-auth -o json")
	c.plugin("compares equal files", "0", "diff --strict --old testdata/plans.yaml -f testdata/plans.yaml")
	c.plugin("finds removed limits", "3", "diff --strict --old testdata/plans.yaml -f testdata/paused/policy.yaml")
	for _, proxy := range []string{"nginx", "haproxy", "caddy", "traefik", "envoy"} {
		c.step("plugin configures "+proxy, "0", func(s *side) answer { // the file may change, so only the exit code counts
			a, _ := s.run(s.plugin, "config "+proxy+" -f testdata/paused/policy.yaml --app web:8000 --balancer 192.0.2.0/24")
			return a
		})
	}
	c.plugin("imports a missing file", "1", "import -f testdata/nothing.conf")
	for _, args := range []string{
		"suggest --key source.address testdata/access.txt",
		"suggest --key source.address --spare-scripts testdata/access.txt",
		"import -n shop -f testdata/nginx.conf",
		"import -n shop -f testdata/ratelimit.yaml",
	} {
		c.step("plugin "+args, "0", func(s *side) answer {
			a, text := s.run(s.plugin, args)
			for i, document := range bytes.Split(text, []byte("\n---\n")) {
				policy, err := yaml.YAMLToJSON(document)
				must(c.t, err)
				a.addText("stdout."+strconv.Itoa(i), policy)
			}
			return a
		})
	}
}

// pluginWithEnforcer also asks each enforcer with the plugin of the other side, because neighbouring releases work together.
func (c *comparison) pluginWithEnforcer() {
	const exact, onlyShape = false, true
	for _, tc := range []struct {
		want, args string
		shape      bool
	}{
		{"0", "explain bucket -H X-Api-Key:gold -o json", exact},
		{"0", "try exact -H X-Api-Key:a -o json", exact},
		{"0", "try exact -H X-Api-Key:new -o json", exact},
		{"0", "keys sliding main --key a -o json", exact},
		{"1", "keys sliding nothing --key a", exact},
		{"0", "keys reset strict main --key a -o json", onlyShape},
		{"0", "requests -o json", onlyShape},
		{"0", "members -o json", onlyShape},
		{"0", "stored -o json", onlyShape},
		{"0", "top --once --interval 100ms -o json", onlyShape},
		{"0", "shares fair --interval 100ms -o json", onlyShape},
		{"0", "backup $DIR/backup -o json", onlyShape},
		{"0", "restore $DIR/backup -o json", onlyShape},
		{"1", "restore testdata/access.txt", exact},
	} {
		ask := func(plugin, enforcer *side) func() answer {
			return func() answer {
				a := enforcer.output(plugin.plugin, tc.args+" -n shop --enforcer $ADMIN")
				if tc.shape {
					return a.shape("stdout")
				}
				return a
			}
		}
		c.figures("plugin "+tc.args, tc.want, ask(c.old, c.old), ask(c.new, c.new))
		c.figures("old plugin "+tc.args, tc.want, ask(c.old, c.old), ask(c.old, c.new))
		c.figures("old enforcer for "+tc.args, tc.want, ask(c.old, c.old), ask(c.new, c.old))
	}
}
