package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/sluice-dev/sluice/internal/format/proxyconfig"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/internal/testkit/proxytest"
)

// proxy is a kind of proxy with its configuration.
type proxy struct {
	name    string
	program string   // as hack/proxies/install.sh names it
	files   []string // in config/proxies; the program reads the first one

	// place returns the replacements in the files: pairs of old and new text. They are the
	// names that each file tells its reader to replace, and the ports.
	place func(at site) []string

	// generator, unless nil, writes those files that it knows. It gets the shipped values, after the changes of settings.
	generator *proxyconfig.Proxy
	settings  func(*proxyconfig.Config) // may be nil

	// closed is the change for failing closed, in a file without a generator. It is empty if the file always does.
	closed [2]string

	// waiting lets requests wait for 5 s.
	waiting bool

	// release, unless "", is the revision whose files are used instead, without a change.
	release string

	// command returns the arguments that start the program with a file.
	command func(at site, file string) []string

	// wrapper, unless nil, returns a file that includes the configuration, as the package of
	// the proxy brings one.
	wrapper func(at site, file string) (string, error)

	// ownH2 means that HTTP/2 without TLS needs a port of its own.
	ownH2 bool

	// edit, unless nil, changes the text of a file before place does.
	edit func(file, text string) (string, error)

	// hasty keeps the short timeouts of the files. Only the facts about outages need them.
	hasty bool

	// waits means that requests can wait. With slots, they can also wait for a slot.
	waits, slots bool

	// rotates means that the proxy follows the file of its token.
	rotates bool

	// hidesRefusals means that the proxy treats a refusal by the enforcer as an outage.
	hidesRefusals bool

	// lacks has the facts that do not hold for this proxy, with the reason.
	lacks map[string]string
}

type site = proxytest.Site

func names(all []proxy) []string {
	var out []string
	for _, p := range all {
		out = append(out, p.name)
	}
	return out
}

func proxyNamed(name string) proxy { return proxies[slices.Index(names(proxies), name)] }

// lane is a proxy whose facts are checked, in three processes.
type lane struct {
	proxy
	open, closed instance // fail open and fail closed, and ask the pool
	exact        instance // fails closed, has long timeouts, and asks one enforcer, whose counts are exact at once
}

// instance is a running proxy.
type instance struct {
	site
	*program.Program
}

// startProxies starts the chosen proxies, and returns when all of them answer.
func (s *stage) startProxies(pool program.Pool, alone *program.Enforcer) ([]*lane, error) {
	programs, err := readPrograms(s.opts.programs)
	if err != nil {
		return nil, err
	}
	var lanes []*lane
	for _, p := range proxies {
		if len(s.opts.only) > 0 && !slices.Contains(s.opts.only, p.name) {
			continue
		}
		if programs[p.program] == "" {
			s.Say("%s is not on the PATH, so its facts are left out", p.name)
			continue
		}
		l := &lane{proxy: p}
		for _, start := range []struct {
			instance  *instance
			name      string
			closed    bool
			enforcers program.Pool
		}{
			{&l.open, "open", false, pool}, {&l.closed, "closed", true, pool}, {&l.exact, "exact", true, slices.Repeat(program.Pool{alone}, poolSize)},
		} {
			p.hasty = start.instance != &l.exact
			if *start.instance, err = s.startProxy(p, programs[p.program], p.name+"-"+start.name, start.closed, start.enforcers); err != nil {
				return nil, err
			}
		}
		lanes = append(lanes, l)
	}
	for _, l := range lanes {
		for _, i := range []instance{l.open, l.closed, l.exact} {
			if err := s.Eventually(i.Name+" to answer", i.answers); err != nil {
				return nil, err
			}
		}
		s.Say("%s answers", l.name)
	}
	return lanes, nil
}

// startProxy starts one process with free ports and files of its own.
func (s *stage) startProxy(p proxy, path, name string, closed bool, enforcers program.Pool) (instance, error) {
	return s.startProxyFor(s.app.address, p, path, name, closed, enforcers)
}

// startProxyFor is startProxy with the address of another application.
func (s *stage) startProxyFor(app string, p proxy, path, name string, closed bool, enforcers program.Pool) (instance, error) {
	i := instance{site: site{Dir: filepath.Join(s.Dir, name), App: app, Enforcers: enforcers}}
	for _, address := range []*string{&i.V4, &i.H2, &i.Inner} {
		var err error
		if *address, err = s.Ports.Free(s.Context); err != nil {
			return i, err
		}
	}
	if !p.ownH2 {
		i.H2 = i.V4
	}
	if v6 := net.JoinHostPort("::1", i.Port()); canListen(v6) {
		i.V6 = v6
	}
	file, err := p.configure(i.site, s.opts.config, closed)
	if err != nil {
		return i, err
	}
	i.Program, err = s.Start(name, environment(i.site, path), path, p.command(i.site, file)...)
	return i, err
}

// configure copies the proxy's files from a folder, with the names and ports of a site, and
// returns the file that the program reads.
func (p proxy) configure(at site, from string, closed bool) (string, error) {
	if err := os.MkdirAll(at.Dir, 0o755); err != nil {
		return "", err
	}
	place := strings.NewReplacer(p.place(at)...)
	for _, file := range p.files {
		changed, err := p.source(from, file, closed)
		if err != nil {
			return "", err
		}
		if p.edit != nil {
			if changed, err = p.edit(file, changed); err != nil {
				return "", err
			}
		}
		if closed && p.generator == nil {
			changed = strings.ReplaceAll(changed, p.closed[0], p.closed[1])
		}
		changed = place.Replace(changed)
		if !p.hasty {
			changed = proxytest.Patient(changed)
		}
		if err := os.WriteFile(filepath.Join(at.Dir, file), []byte(changed), 0o644); err != nil {
			return "", err
		}
	}
	file := filepath.Join(at.Dir, p.files[0])
	if p.wrapper == nil {
		return file, nil
	}
	text, err := p.wrapper(at, file)
	if err != nil {
		return "", err
	}
	file = filepath.Join(at.Dir, "main-"+p.files[0])
	return file, os.WriteFile(file, []byte(text), 0o644)
}

// source returns the text of a file, with its placeholders.
func (p proxy) source(from, file string, closed bool) (string, error) {
	if p.release != "" {
		text, err := exec.Command("git", "show", p.release+":config/proxies/"+file).Output()
		return string(text), err
	}
	if p.generator == nil || !slices.Contains(p.generator.Files, file) {
		text, err := os.ReadFile(filepath.Join(from, file))
		if err == nil && p.waiting {
			return letWait(file, string(text))
		}
		return string(text), err
	}
	c := proxyconfig.Shipped()
	c.FailClosed = closed
	if p.waiting {
		c.Wait = 5 * time.Second
	}
	if p.settings != nil {
		p.settings(&c)
	}
	return p.generator.Write(file, c)
}

// environment returns the variables for a proxy's program. Envoy finds the module by them.
func environment(at site, path string) []string {
	env := at.Environment(path)
	if module, err := filepath.Abs("bin/module/" + runtime.GOARCH); err == nil {
		env = append(env, "ENVOY_DYNAMIC_MODULES_SEARCH_PATH="+module)
	}
	return env
}

func canListen(address string) bool {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return false
	}
	return listener.Close() == nil
}

// programOf returns the path of a proxy's program, or "" if the proxy is not checked.
func (s *stage) programOf(name, program string) (string, error) {
	if !s.opts.selects(name) {
		return "", nil
	}
	programs, err := readPrograms(s.opts.programs)
	return programs[program], err
}

// readPrograms reads lines "NAME PATH".
func readPrograms(path string) (map[string]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("hack/proxies/install.sh writes the list of programs: %w", err)
	}
	programs := map[string]string{}
	for line := range strings.Lines(string(text)) {
		name, program, _ := strings.Cut(strings.TrimSpace(line), " ")
		programs[name] = program
	}
	return programs, nil
}
