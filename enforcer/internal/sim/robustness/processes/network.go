package processes

import (
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"

	"github.com/sluice-dev/sluice/internal/testkit/netns"
)

// setup makes all of 10.0.0.0/8 local. Table 1 leads to a device whose other end ignores all packets. Unlike a
// blackhole route, that returns no error to the sender. The rule for local addresses moves back, so that the
// rules of a cut come before it.
const setup = `link set lo mtu 1500 up
route add local 10.0.0.0/8 dev lo
link add name sink type veth peer name drain
link set drain up
link set sink arp off up
route add default dev sink table 1
rule add priority 100 lookup local
rule del priority 0
`

// Isolate calls netns.Isolate, and sets up the network of the new process.
func Isolate() error {
	if err := netns.Isolate(); err != nil {
		return err
	}
	raisePriority()
	return netns.IP(setup)
}

// raisePriority lets the clients and the enforcers run before the database, as if that had a machine of its own. A kernel
// with autogroups shares the cores equally among sessions, and each process of PostgreSQL starts one. So each of them
// would get as much as the whole pool, and a restart of the database would stall the pool.
func raisePriority() {
	const niceness = "-15"
	err := os.WriteFile("/proc/self/autogroup", []byte(niceness), 0o600)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Printf("the database may stall the enforcers, because only root can raise their priority: %v", err)
	}
}

// subnets is the number of subnets so far.
var subnets atomic.Uint32

// subnet is the block of addresses of one cluster.
type subnet struct {
	prefix string

	// The links that are cut, from one address to another.
	betweenNodes, toDatabase [][2]int
}

func newSubnet() *subnet {
	n := subnets.Add(1)
	return &subnet{prefix: fmt.Sprintf("10.%d.%d.", byte(n>>8), byte(n))}
}

func (s *subnet) host(node int) string { return fmt.Sprint(s.prefix, node+1) }

func (s *subnet) address(node, port int) string { return fmt.Sprintf("%s:%d", s.host(node), port) }

// dropUDP begins or ends dropping all datagrams in the subnet.
func (s *subnet) dropUDP(drops bool) error {
	verb := "del"
	if drops {
		verb = "add"
	}
	return netns.IP(fmt.Sprintf("rule %s priority 10 to %s0/24 ipproto udp lookup 1\n", verb, s.prefix))
}

// cut drops the packets on some links, and repairs the others that were broken. Enforcers send from their gossip
// address. Clients are not affected, because a connection to a local address comes from that same address.
func (s *subnet) cut(broken *[][2]int, links [][2]int) error {
	var commands strings.Builder
	rules := func(verb string, links [][2]int) {
		for _, l := range links {
			fmt.Fprintf(&commands, "rule %s priority 10 from %s to %s lookup 1\n", verb, s.host(l[0]), s.host(l[1]))
		}
	}
	rules("del", *broken)
	rules("add", links)
	*broken = links
	return netns.IP(commands.String())
}
