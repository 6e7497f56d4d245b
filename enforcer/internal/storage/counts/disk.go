package counts

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/gossip"
)

// The names of the files contain the versions of their formats. Earlier releases ignore buckets that they do not know.
const countsFile, recordsFile, hitsFile = "counts-1.db", "counts-2.db", "counts-3.db"

// The buckets of a file, and the keys in metaBucket. The package comment describes them.
const (
	metaBucket, holdsBucket          = "meta", "holds"
	seedKey, originKey, enforcersKey = "seed", "origin", "enforcers"
)

// outlivedMark follows the number under enforcersKey. So a release that does not know the mark removes it with its next write.
const outlivedMark = 1

// logBuckets are the two buckets for one kind of rows.
type logBuckets struct{ log, parts string }

var (
	plainLog, levelLog = logBuckets{"log", "parts"}, logBuckets{"level-log", "level-parts"}

	buckets = []string{metaBucket, holdsBucket, plainLog.log, plainLog.parts, levelLog.log, levelLog.parts}
)

// meta is what a file says about itself.
type meta struct {
	seed      gossip.Seed
	origin    []byte
	enforcers int  // in the pool; 0: unknown
	outlived  bool // the enforcer has left, and the pool went on

	// These describe another enforcer's volume.
	superseded bool          // later levels contain its unshared tokens, and the pool has had its holds
	silent     bool          // see silentTime
	levelsAt   limit.Instant // levels contain its counts and own usage up to this time, see claimedLevelsAt
}

// errDamaged means that the content of a file is wrong. Opening it again does not help.
var errDamaged = errors.New("the file is damaged")

// disk is where a Store keeps its files: a folder, a database, or a MemoryDisk. A Store never calls it concurrently.
type disk interface {
	// open opens a file, and creates it if necessary. It returns both a file and an error if the file can
	// only be read.
	open(name string) (file, error)

	// shared calls read for the files that other enforcers have written with a hash seed, and returns the places of damaged ones.
	shared(keys [16]byte, read func(file, *meta) error) (damaged []string, err error)

	// setAside moves a closed file to a place that no other file has.
	setAside(name, suffix string) (place string, err error)

	// earlier returns the place of a file that was set aside for a hash seed, or "".
	earlier(name string, keys [16]byte) (place string)

	// placesWith returns the sorted names of the files that begin with a prefix.
	placesWith(prefix string) []string

	// rename replaces the file with the new name, if there is one.
	rename(from, to string) error

	exists(place string) bool
}

// renameAside is setAside for a disk whose places are names of files.
func renameAside(d disk, name, suffix string) (place string, err error) {
	place = name + suffix
	for i := 2; d.exists(place); i++ {
		place = fmt.Sprintf("%s%s-%d", name, suffix, i)
	}
	return place, d.rename(name, place)
}

// renamedEarlier is earlier for such a disk.
func renamedEarlier(d disk, name string, keys [16]byte) (place string) {
	place = name + seedSuffix(keys)
	if d.exists(place) {
		return place
	}
	return ""
}

// file is an open file of a disk.
type file interface {
	// each calls f for the values of a bucket, in the order of their keys. F must not keep the slices.
	each(bucket string, f func(key, value []byte)) error

	// write applies all of a batch, or none of it.
	write(*batch) error

	// release frees the memory that each has used. After an error, the file is closed.
	release() error

	size() int64 // in bytes

	// close does not wait after errDamaged.
	close() error
}

// batch is one write.
type batch struct {
	meta      // a nil origin leaves the stored one
	in        logBuckets
	number    uint64
	all       bool                 // it begins to write everything again, so it has all holds
	log       []byte               // nil: nothing has changed
	parts     map[int][]byte       // rewritten
	deleteLog uint64               // entries of the log below this number are in the parts
	holds     map[limit.Key][]byte // a nil value deletes the hold

	dropsCounts bool          // the counts of an earlier release have ended
	ends        limit.Instant // no level or hold matters afterwards
}

// each calls put for each value of a batch, until it fails. A nil value deletes its key.
func (b *batch) each(put func(bucket string, key, value []byte) error) (err error) {
	try := func(bucket string, key, value []byte) {
		if err == nil {
			err = put(bucket, key, value)
		}
	}
	try(metaBucket, []byte(seedKey), encodeSeed(b.seed))
	if b.origin != nil {
		try(metaBucket, []byte(originKey), b.origin)
	}
	if b.enforcers > 0 {
		value := binary.AppendUvarint(nil, uint64(b.enforcers))
		if b.outlived {
			value = append(value, outlivedMark)
		}
		try(metaBucket, []byte(enforcersKey), value)
	}
	if b.log != nil {
		try(b.in.log, logKey(b.number), b.log)
	}
	for part, value := range b.parts {
		try(b.in.parts, []byte{byte(part)}, value)
	}
	for k, value := range b.holds {
		try(holdsBucket, holdKey(k), value)
	}
	return err
}

func logKey(write uint64) []byte { return binary.BigEndian.AppendUint64(nil, write) }

func encodeSeed(s gossip.Seed) []byte {
	return binary.BigEndian.AppendUint64(s.Value[:], uint64(s.Born))
}

// decodeSeed returns the zero seed for an empty value.
func decodeSeed(b []byte) (s gossip.Seed) {
	if len(b) == 24 {
		copy(s.Value[:], b)
		s.Born = limit.Instant(binary.BigEndian.Uint64(b[16:]))
	}
	return s
}
