package checkpoint

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/sluice-dev/sluice/internal/format/backup"
	"github.com/sluice-dev/sluice/internal/limit"
	"github.com/sluice-dev/sluice/internal/sharing/record"
)

const (
	// fileKey is the key of the file in the data of a Secret.
	fileKey = "usage.backup.gz"

	// siblingsKey marks a Secret whose writer gives all the others a file too, even those without records. Its value is empty.
	siblingsKey = "all-secrets-are-written"

	// maxFile is the size in bytes of the largest file. The data of a Secret may have 1 MiB.
	maxFile = 1000 << 10

	// compression is the level of gzip. The default level would double the CPU time of a save, for files that are 3 % smaller.
	compression = 2

	// maxRows bounds the memory for an unpacked file, in bytes. Keys are hashes, so real files shrink far less.
	maxRows = 32 * maxFile
)

// content is what a file says. The zero value is that of an empty Secret.
type content struct {
	seed    backup.Seed
	savedAt time.Time
	rows    []byte // the records, in the order of their keys

	hasSiblings bool // see siblingsKey
}

func (c *content) isEmpty() bool { return c.seed == backup.Seed{} }

func decode(file []byte) (c content, err error) {
	if len(file) == 0 {
		return c, nil
	}
	unpacked, err := gzip.NewReader(bytes.NewReader(file))
	if err != nil {
		return c, err
	}
	summary, err := backup.Read(io.LimitReader(unpacked, maxRows), func(rows []byte) error {
		c.rows = append(c.rows, rows...)
		return nil
	})
	if err != nil {
		return content{}, err
	}
	c.seed = summary.Seed
	c.savedAt = summary.Created
	return c, nil
}

// encoder writes files. It keeps its compressor, which takes a megabyte. The zero value is ready to use.
type encoder struct{ packer *gzip.Writer }

func (e *encoder) encode(now limit.Instant, seed backup.Seed, records []record.Folded) ([]byte, error) {
	var file bytes.Buffer
	if e.packer == nil {
		e.packer, _ = gzip.NewWriterLevel(nil, compression) // fails only for an invalid level
	}
	e.packer.Reset(&file)
	w := backup.NewWriter(e.packer, seed, now.Time())
	err := errors.Join(w.AddRecords(rowsOf(records)), w.Finish(), e.packer.Close())
	return file.Bytes(), err
}

func rowsOf(records []record.Folded) [][]byte {
	rows := make([][]byte, len(records))
	for i := range records {
		rows[i] = records[i].Rows
	}
	return rows
}

// fit returns a file with as many records as a Secret has room for, and those records.
func (s *Store) fit(now limit.Instant, seed backup.Seed, records []record.Folded) (file []byte, kept []record.Folded, err error) {
	var byWorth []record.Folded
	for kept = records; ; {
		file, err = s.encoder.encode(now, seed, kept)
		if err != nil || len(file) <= s.maxFile {
			return file, kept, err
		}
		if byWorth == nil {
			byWorth = s.Engine.Records().ByWorth(now, records)
		}
		const spare = 0.98 // so that one more attempt is usually enough
		kept = slices.Clone(byWorth[:int(spare*float64(len(kept))*float64(s.maxFile)/float64(len(file)))])
		slices.SortFunc(kept, func(a, b record.Folded) int { return record.CompareKeys(a.Key, b.Key) })
	}
}
