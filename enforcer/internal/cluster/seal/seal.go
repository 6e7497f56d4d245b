// Package seal encrypts and authenticates the messages between enforcers with the keys of the
// pool. Without keys it only adds a checksum. Use a Sealer and an Opener for datagrams, and a
// Conn for a stream.
//
// Each sender makes a random salt and derives its own key from the pool's key and the salt. Its
// nonces are a counter. So it never uses a nonce twice with the same key.
//
// docs/decisions/0005-gossip-transport.md says which attacks this prevents, and which it does
// not.
package seal

import (
	"errors"
	"hash/crc32"
)

// Channel says what a message is for. Channels share the sockets.
type Channel byte

// The channels.
const (
	Gossip     Channel = 1 // frames of internal/sharing/gossip
	Membership Channel = 2 // membership probes and updates
	Probe      Channel = 3 // datagrams that find out whether UDP reaches a peer
	Packets    Channel = 4 // a stream with a record for each datagram of Membership
)

func (c Channel) known() bool { return Gossip <= c && c <= Packets }

// A datagram has one of these forms:
//
//	version 1 | channel 1 | salt 16 | counter 8 | ciphertext | tag 16   sealed
//	version 1 | channel 1 | crc32c 4 | payload                         plain
//
// The numbers are sizes in bytes. Integers are big-endian. The tag authenticates the header and
// the ciphertext. The nonce is the last 12 bytes of the header. The checksum covers everything
// else.
const (
	versionPlain  = 1
	versionSealed = 2

	saltSize   = 16
	headerSize = 2 + saltSize + 8
	nonceSize  = 12
	tagSize    = 16
	crcSize    = 4

	// Overhead is the largest number of bytes that sealing adds to the payload of a datagram.
	Overhead = headerSize + tagSize
)

// Reasons for rejecting a message. Each says what an operator can do, unless an attacker may be
// the cause.
var (
	// ErrGarbled means that the message has an invalid form or a wrong checksum.
	ErrGarbled = errors.New("garbled: the message was damaged on the network, or no enforcer sent it")

	// ErrVersion means that this release does not know the version of the message.
	ErrVersion = errors.New("unknown version of the message format: run the same release on all enforcers of the pool")

	// ErrUnsealed means that the message is plain although this enforcer has a key.
	ErrUnsealed = errors.New("the message is not encrypted, but this enforcer accepts only those with its key: set the same --gossip-key-file on all enforcers of the pool")

	// ErrNoKey means that the message is sealed and this enforcer has no key.
	ErrNoKey = errors.New("the message is encrypted, but this enforcer has no key: set the same --gossip-key-file on all enforcers of the pool")

	// ErrForged means that no key of this enforcer opens the message.
	ErrForged = errors.New("this enforcer has no key for the message: the message is forged, or the sender's first key is missing in this enforcer's --gossip-key-file")

	// ErrReplayed means that the message was received before, or is too old to know.
	ErrReplayed = errors.New("the message was received before, or is too old to know")

	// ErrRevoked means that the key of a stream was removed from the key file.
	ErrRevoked = errors.New("the key of this stream was removed from the key file")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of head followed by body.
func checksum(head, body []byte) uint32 {
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, body)
}
