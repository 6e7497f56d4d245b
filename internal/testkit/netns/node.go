package netns

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
)

// The addresses of a Node, and of its Service.
const (
	NodeIP    = "10.0.0.1"
	ServiceIP = "10.0.0.2"
)

// Node is the namespace of this process. Like a node of Kubernetes, it routes between pods, and translates the address of a
// Service. Linux reuses ports early on loopback, so only such a network shows whether a program runs out of them.
type Node struct {
	last netip.Addr // of the newest pod
}

// NewNode sets up the namespace after Isolate. This process never runs out of ports there.
func NewNode() (*Node, error) {
	return &Node{last: netip.MustParseAddr("10.1.0.0")}, errors.Join(
		IP("link set lo up\naddress add "+NodeIP+"/32 dev lo\nroute add "+ServiceIP+" dev lo\n"),
		run("1", "tee", "/proc/sys/net/ipv4/ip_forward"),
		run("0", "tee", "/proc/sys/net/ipv4/tcp_max_tw_buckets"),
	)
}

// SetEndpoints sends each new connection to ServiceIP to the next of some pods. It needs nftables.
func (*Node) SetEndpoints(pods []*Pod) error {
	var targets []string
	for i, p := range pods {
		targets = append(targets, fmt.Sprintf("%d : %s", i, p.IP))
	}
	rule := fmt.Sprintf("ip daddr %s dnat to numgen inc mod %d map { %s }", ServiceIP, len(pods), strings.Join(targets, ", "))
	return run(fmt.Sprintf(`flush ruleset
table ip service {
	chain pods { type nat hook prerouting priority -100; %[1]s; }
	chain node { type nat hook output priority -100; %[1]s; }
}
`, rule), "nft", "-f", "-")
}

// Pod is a network namespace with one address.
type Pod struct {
	IP    string
	pause *exec.Cmd // keeps the namespace alive
}

// NewPod returns a pod with an address that no other has had.
func (n *Node) NewPod() (*Pod, error) {
	n.last = n.last.Next()
	p := &Pod{IP: n.last.String(), pause: exec.Command("unshare", "--net", "sh", "-c", "echo && exec sleep infinity")}
	out, err := p.pause.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := p.pause.Start(); err != nil {
		return nil, err
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		return nil, fmt.Errorf("make a network namespace: %w", err)
	}
	names := strings.NewReplacer("PID", strconv.Itoa(p.pause.Process.Pid), "POD", p.IP, "NODE", NodeIP)
	outside := names.Replace("link add name podPID type veth peer name eth0 netns PID\nlink set podPID up\nroute add POD dev podPID src NODE\n")
	inside := names.Replace("link set lo up\nlink set eth0 up\naddress add POD peer NODE dev eth0\nroute add default via NODE\n")
	return p, errors.Join(IP(outside), run(inside, p.Command("ip", "-batch", "-")...))
}

// Close deletes the pod once its programs have ended.
func (p *Pod) Close() {
	_ = p.pause.Process.Kill() // fails only if it has ended
	_ = p.pause.Wait()         // reports the signal
}

// Command returns the command line that runs another one in the pod.
func (p *Pod) Command(words ...string) []string {
	return append([]string{"nsenter", "--net=" + p.path("ns/net")}, words...)
}

func (p *Pod) path(name string) string { return fmt.Sprintf("/proc/%d/%s", p.pause.Process.Pid, name) }

// LimitPorts sets the number of ports for outgoing connections.
func (p *Pod) LimitPorts(ports int) error {
	const first = 32768
	return run(fmt.Sprint(first, first+ports-1), p.Command("tee", "/proc/sys/net/ipv4/ip_local_port_range")...)
}

// BlockedPorts counts the closed connections to ServiceIP whose ports are still in use.
func (p *Pod) BlockedPorts() (int, error) {
	words := p.Command("ss", "--tcp", "--numeric", "--no-header", "state", "time-wait", "dst", ServiceIP)
	out, err := exec.Command(words[0], words[1:]...).Output()
	return strings.Count(string(out), "\n"), err
}

// Accepted returns the number of connections that the pod has accepted so far.
func (p *Pod) Accepted() (int, error) {
	text, err := os.ReadFile(p.path("net/snmp"))
	if err != nil {
		return 0, err
	}
	lines := strings.Split(string(text), "\nTcp:")
	if len(lines) != 3 {
		return 0, fmt.Errorf("%s lacks the two lines for TCP", p.path("net/snmp"))
	}
	names, values := strings.Fields(lines[1]), strings.Fields(lines[2])
	return strconv.Atoi(values[slices.Index(names, "PassiveOpens")])
}
