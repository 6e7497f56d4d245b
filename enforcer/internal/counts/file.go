package counts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/sluice-dev/sluice/enforcer/gossip"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// fileName contains the version of the format.
const fileName = "counts-1.db"

// lockTime is how long to wait for another process that has the file open.
const lockTime = time.Second

var (
	metaBucket, logBucket, partsBucket, holdsBucket = []byte("meta"), []byte("log"), []byte("parts"), []byte("holds")
	seedKey                                         = []byte("seed")
)

// openFile opens the database in a folder, and creates both if necessary.
func openFile(dir string) (db *bbolt.DB, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverTo(&err)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	db, err = bbolt.Open(filepath.Join(dir, fileName), 0o600, &bbolt.Options{Timeout: lockTime, FreelistType: bbolt.FreelistMapType})
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return nil, fmt.Errorf("another process uses %s: give each enforcer its own folder", filepath.Join(dir, fileName))
	}
	if err != nil {
		return nil, err
	}
	err = db.Update(func(tx *bbolt.Tx) error {
		for _, name := range [][]byte{metaBucket, logBucket, partsBucket, holdsBucket} {
			if _, err := tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// recoverTo turns a panic into an error. bbolt panics when it reads a damaged page. If the file is too short,
// the system signals a fault, which debug.SetPanicOnFault makes a panic.
func recoverTo(err *error) {
	if r := recover(); r != nil {
		*err = fmt.Errorf("%w: %v", errDamaged, r)
	}
}

// readFile reads a database into c. After an error, c has what could be read.
func readFile(db *bbolt.DB, c *content) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverTo(&err)
	return db.View(func(tx *bbolt.Tx) error {
		each := func(bucket []byte, read func(key, value []byte)) error {
			return tx.Bucket(bucket).ForEach(func(key, value []byte) error {
				read(key, value)
				return nil
			})
		}
		c.seed = decodeSeed(tx.Bucket(metaBucket).Get(seedKey))
		return errors.Join(each(holdsBucket, c.readHold), each(partsBucket, c.readPart), each(logBucket, c.readLog))
	})
}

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

func (b *batch) writeTo(db *bbolt.DB) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer recoverTo(&err)
	return db.Update(func(tx *bbolt.Tx) error {
		if err := tx.Bucket(metaBucket).Put(seedKey, encodeSeed(b.seed)); err != nil {
			return err
		}
		log, parts := tx.Bucket(logBucket), tx.Bucket(partsBucket)
		log.FillPercent = 1 // keys only grow
		if b.log != nil {
			if err := log.Put(binary.BigEndian.AppendUint64(nil, b.number), b.log); err != nil {
				return err
			}
		}
		for part, value := range b.parts {
			if err := parts.Put([]byte{byte(part)}, value); err != nil {
				return err
			}
		}
		if err := writeHolds(tx.Bucket(holdsBucket), b.holds); err != nil {
			return err
		}
		old := log.Cursor()
		for k, _ := old.First(); k != nil && binary.BigEndian.Uint64(k) < b.deleteLog; k, _ = old.Next() {
			if err := old.Delete(); err != nil {
				return err
			}
		}
		return nil
	})
}
