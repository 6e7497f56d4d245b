package main

import (
	"os"
	"path/filepath"

	"github.com/sluice-dev/sluice/internal/sharing/account"
	"github.com/sluice-dev/sluice/internal/testkit/program"
	"github.com/sluice-dev/sluice/test/podspec"
)

// starter starts the processes of a candidate. They may keep files beside their binary.
type starter func(w workload, binary string) (*server, error)

// startCandidate starts a candidate under the same conditions as the others, with its files in a new folder below dir.
func startCandidate(w workload, dir, name, binary string, start starter) (*candidate, error) {
	own, err := copyProgram(binary, dir)
	if err != nil {
		return nil, err
	}
	one, err := start(w, own)
	if err != nil {
		return nil, err
	}
	one.name = name
	for i, p := range one.processes { // cores differ in speed, so the nth processes of all candidates share one
		if err := p.pin(i); err != nil {
			return nil, err
		}
	}
	return &candidate{server: one}, nil
}

// copyProgram copies a binary to a new folder below dir. Candidates that shared a file would warm the CPU's caches for each other.
func copyProgram(binary, dir string) (path string, err error) {
	content, err := os.ReadFile(binary)
	if err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(dir, "")
	if err != nil {
		return "", err
	}
	path = filepath.Join(folder, filepath.Base(binary))
	return path, os.WriteFile(path, content, 0o755)
}

// startDefaultPool is the starter of enforcers. Like default pods, they have one thread, and encrypt their messages.
func (s *stage) startDefaultPool(w workload, binary string) (*server, error) {
	dir := filepath.Dir(binary)
	keyFile, err := s.GossipKeyFile()
	if err != nil {
		return nil, err
	}
	w.quota.domain = monthlyQuota.domain // which monthlyCall asks for
	pods, err := s.startPoolOf(binary, poolSize, []quota{w.quota}, func(e *program.Enforcer) {
		e.Env = podspec.DefaultsFor(account.DefaultMaxKeys, w.volumes).Env
		e.Flags = append(e.Flags, "--gossip-key-file", keyFile)
		if w.volumes {
			e.Flags = append(e.Flags, "--storage", filepath.Join(dir, e.Name))
		}
	})
	if err != nil {
		return nil, err
	}
	pool := serverOf("", pods)
	if !w.saturated {
		for i, p := range pods {
			_ = p.conn.Close() // it was never used
			pool.conns[i] = newForwardAuth(p.HTTP)
		}
	}
	return pool, nil
}

// startDoNothing is the starter of empty handlers for forward auth.
func (s *stage) startDoNothing(_ workload, binary string) (*server, error) {
	all, addresses, err := s.startAllowAllOf(binary, poolSize, podEnvironment, asMatchedAuth)
	if err != nil {
		return nil, err
	}
	one := &server{processes: all}
	for _, address := range addresses {
		one.conns = append(one.conns, newForwardAuth(address))
	}
	return one, nil
}

// kill ends a candidate at once. In a graceful stop, enforcers would first hand their counts over.
func (c *candidate) kill() {
	for _, conn := range c.conns {
		_ = conn.Close() // there are no open calls
	}
	for _, p := range c.processes {
		p.Kill()
	}
}
