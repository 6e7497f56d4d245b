// Package backup has the file format of a backup, and the JSON of the admin routes that read and restore usage
// records:
//
//	GET /v1/records          Status
//	PUT /v1/records/export   Selection → Part
//	PUT /v1/records/seed     Adoption → Status
//	PUT /v1/records          Piece → Restored
//
// An export changes nothing, but it reveals the hash seed. It uses PUT because the API server's proxy requires another
// permission for that than for GET and POST.
package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
	"github.com/sluice-dev/sluice/internal/sharing/ring"
)

const (
	// Parts is the number of parts in which an enforcer exports its records. A record is in the same part at
	// each enforcer.
	Parts = record.Parts

	// MaxPiece is the highest size of Piece.Rows, in bytes. Larger: an enforcer stops gossiping for longer while
	// it merges them. Smaller: a restore waits for more acknowledgements.
	MaxPiece = 256 << 10
)

// Seed is the secret that a pool hashes its keys with. Records are valid for one seed. In JSON it is hexadecimal.
type Seed [16]byte

// ID identifies the seed without revealing it.
func (s Seed) ID() string {
	sum := sha256.Sum256(s[:])
	return hex.EncodeToString(sum[:8])
}

// MarshalText implements encoding.TextMarshaler.
func (s Seed) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, s[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Seed) UnmarshalText(text []byte) error {
	b, err := hex.AppendDecode(nil, text)
	if err != nil || len(b) != len(s) {
		return errors.New("seed is invalid: write 32 hexadecimal digits")
	}
	*s = Seed(b)
	return nil
}

// Conflict means that a pool is in no state for a backup or a restore.
type Conflict string

// Error returns the text.
func (c Conflict) Error() string { return string(c) }

// Status describes the records of one enforcer, and its view of the pool.
type Status struct {
	Node   string `json:"node"`
	SeedID string `json:"seedID"`

	Records    int    `json:"records"`           // with usage or holds, copies included
	Credits    int    `json:"credits,omitempty"` // the records that count prepaid credits
	MaxRecords int    `json:"maxRecords"`
	Evicted    uint64 `json:"evicted"` // records that a full table has dropped since the start

	// Enforcers is the number of enforcers that the pool should have. Reached has the names of the others that
	// this one reaches. Both omit guests.
	Enforcers int      `json:"enforcers"`
	Reached   []string `json:"reached"`
	Minority  bool     `json:"minority,omitempty"`

	// HandingOver means that records are on their way to or from this enforcer after a change of the pool.
	// Some records may have only one copy then.
	HandingOver bool `json:"handingOver,omitempty"`

	Owns Partitions `json:"owns"`
}

// Partitions is a set of partitions of the keys, with one bit for each.
type Partitions []byte

// OwnedIn returns the partitions that a node owns.
func OwnedIn(t *ring.Table, node int32) Partitions {
	set := make(Partitions, ring.Partitions/8)
	for p := range ring.Partitions {
		if owner, _ := t.At(uint16(p)); owner == node {
			set[p/8] |= 1 << (p % 8)
		}
	}
	return set
}

func (s Partitions) has(p int) bool { return p/8 < len(s) && s[p/8]>>(p%8)&1 != 0 }

// Owners assigns records to the enforcers that own them. Make one with NewOwners.
type Owners struct{ byPartition []int }

// NewOwners returns false unless each partition has exactly one owner. That is so when all enforcers are in the
// list, and agree on their pool.
func NewOwners(enforcers []*Status) (Owners, bool) {
	var o Owners
	for p := range ring.Partitions {
		for i, e := range enforcers {
			if e.Owns.has(p) {
				o.byPartition = append(o.byPartition, i)
			}
		}
		if len(o.byPartition) != p+1 {
			return Owners{}, false
		}
	}
	return o, true
}

// Split calls f for each group of rows, with the position of its owner in the list of enforcers. A group is far
// smaller than MaxPiece, and any sequence of groups is valid as Piece.Rows.
func (o Owners) Split(rows []byte, f func(owner int, group []byte)) error {
	return record.Split(rows, func(key limit.Key, group []byte) { f(o.byPartition[ring.Partition(key)], group) })
}

// Selection selects one of the Parts, from 0.
type Selection struct {
	Part int `json:"part"`
}

// Part has the records of one part at one enforcer.
type Part struct {
	Seed Seed   `json:"seed"`
	Rows []byte `json:"rows"`
}

// Adoption makes a pool use the seed of a backup. If the seed is new, the pool deletes all its counts.
type Adoption struct {
	Seed Seed `json:"seed"`

	// Replace allows that even if the enforcer has records.
	Replace bool `json:"replace,omitempty"`
}

// Piece has rows of a backup. The enforcer answers when both keepers of each record have them. If the pool
// has changed meanwhile, that is so only when no Status has HandingOver.
type Piece struct {
	Seed Seed   `json:"seed"`
	Rows []byte `json:"rows"`
}

// Restored is the answer to a Piece.
type Restored struct {
	// Changed is the number of groups of rows in which anything was new. Most records have one group.
	Changed int `json:"changed"`
}
