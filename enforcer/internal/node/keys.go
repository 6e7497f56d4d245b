package node

import (
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/enforcer/internal/cluster/seal"
	"github.com/sluice-dev/sluice/internal/engine"
)

var errNoGossipKey = errors.New("--peers needs --gossip-key-file, or any host could join the pool and reset its quotas: " +
	"create a file with `openssl rand -base64 32`, and give it to all enforcers. " +
	`To join enforcers that run without a key, write "plain" as its first line, as docs/security.md#the-gossip-key explains. ` +
	"Enforcers on one machine need no key if --gossip-listen is on loopback, such as 127.0.0.1:7946")

// openKeyFile reads the gossip keys. It returns nil if the enforcer has none.
func openKeyFile(o *Options) (*seal.File, error) {
	if o.GossipKeyFile == "" {
		return nil, nil
	}
	keys, err := seal.OpenFile(o.GossipKeyFile, o.Log)
	if err != nil {
		return nil, fmt.Errorf("--gossip-key-file %s: %w", o.GossipKeyFile, err)
	}
	return keys, nil
}

// gossipKeys returns the keys of the gossip port, or nil for unencrypted messages. An enforcer with neither
// keys nor peers gets a random key, so no other host can send it counts.
func (e *Enforcer) gossipKeys() (*seal.Ring, error) {
	if e.keys == nil && e.peers.Source == nil {
		return seal.NewPrivateRing()
	}
	return e.keys.Ring(), nil
}

// proposeCommonSeed derives the hash seed of a new pool from the gossip key. With a database, the pool gets its seed from there.
// Unencrypted messages would reveal the seed, so it then stays random.
func (e *Enforcer) proposeCommonSeed(o *engine.Options) error {
	keys := e.keys.Ring().Keys()
	if len(keys) == 0 || keys[0].IsPlain() || e.opts.Postgres.on() {
		return nil
	}
	seed, err := keys[0].HashSeed()
	if err != nil {
		return fmt.Errorf("derive the hash seed from the gossip key: %w", err)
	}
	o.ProposeCommonSeed(seed)
	return nil
}
