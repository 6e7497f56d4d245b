package seal

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	"github.com/sluice-dev/sluice/internal/format/gossipkey"
)

// A record has one of these forms:
//
//	length of the rest 4 | ciphertext | tag 16     sealed
//	length of the rest 4 | crc32c 4 | payload      plain
//
// The numbers are sizes in bytes. Integers are big-endian. The nonce is the number of the
// record in its direction, from 0. The tag and the checksum also cover the length.
const (
	// MaxRecord is the largest payload of a record in bytes.
	MaxRecord = 64 << 10

	lengthSize = 4

	// RecordOverhead is the largest number of bytes that a record adds to its payload.
	RecordOverhead = lengthSize + tagSize
)

// buffers have the size of the largest record. A stream holds one only while it sends or
// receives a record, so idle streams need little memory.
var buffers = sync.Pool{New: func() any { return new([MaxRecord + RecordOverhead]byte) }}

type buffer = [MaxRecord + RecordOverhead]byte

// direction is the state that sending and receiving have in common.
type direction struct {
	key     gossipkey.Key
	aead    cipher.AEAD // nil: not encrypted
	nonce   [nonceSize]byte
	checked *keySet // the latest set of keys that was checked to have the key
	err     error   // the error that ended the direction
}

// nextNonce increments the nonce.
func (l *direction) nextNonce() {
	binary.BigEndian.PutUint64(l.nonce[4:], binary.BigEndian.Uint64(l.nonce[4:])+1)
}

// revoked returns ErrRevoked if the key is no longer in the ring. For an unencrypted stream, that key is "plain".
func (l *direction) revoked(ring *Ring) error {
	if keys := ring.load(); keys != l.checked {
		if l.aead == nil && !keys.acceptsPlain() || l.aead != nil && !keys.has(l.key) {
			return ErrRevoked
		}
		l.checked = keys
	}
	return nil
}

// writer sends records.
type writer struct{ direction }

// write sends one record with one call of Write. After an error the direction has ended,
// because part of the record may have been sent.
func (w *writer) write(to io.Writer, payload []byte) error {
	if w.err != nil {
		return w.err
	}
	if len(payload) > MaxRecord {
		return errors.New("the record is larger than 65536 bytes")
	}
	buf := buffers.Get().(*buffer)
	defer buffers.Put(buf)
	b := buf[:lengthSize]
	if w.aead == nil {
		binary.BigEndian.PutUint32(b, uint32(crcSize+len(payload)))
		b = binary.BigEndian.AppendUint32(b, checksum(b, payload))
		b = append(b, payload...)
	} else {
		binary.BigEndian.PutUint32(b, uint32(len(payload)+tagSize))
		b = w.aead.Seal(b, w.nonce[:], payload, b)
		w.nextNonce()
	}
	_, w.err = to.Write(b)
	return w.err
}

// candidate is a key that the other side may use.
type candidate struct {
	key  gossipkey.Key
	aead cipher.AEAD
}

// reader receives records. After a timeout, the read can be repeated.
type reader struct {
	direction
	candidates []candidate // possible keys, until the first record shows which one it is
	ended      bool        // the other side ended the stream

	length [lengthSize]byte
	body   *buffer // nil between two records
	have   int     // bytes received of the current record, including the length
}

// next returns the payload of the next record. It is valid until the next call.
func (r *reader) next(from io.Reader) ([]byte, error) {
	if r.err != nil {
		return nil, r.err
	}
	if r.ended {
		return nil, io.EOF
	}
	if r.have == 0 && r.body != nil {
		buffers.Put(r.body)
		r.body = nil
	}
	if err := r.fill(from, r.length[:], 0); err != nil {
		return nil, err
	}
	size := int(binary.BigEndian.Uint32(r.length[:]))
	least := crcSize
	if r.aead != nil || r.candidates != nil {
		least = tagSize
	}
	if size < least || size > MaxRecord+least {
		return nil, r.fail(ErrGarbled)
	}
	if r.body == nil {
		r.body = buffers.Get().(*buffer)
	}
	if err := r.fill(from, r.body[:size], lengthSize); err != nil {
		return nil, err
	}
	r.have = 0
	payload, err := r.open(r.body[:size])
	if err != nil {
		return nil, r.fail(err)
	}
	return payload, nil
}

// fill reads the missing part of b. Start is the position of b in the record.
func (r *reader) fill(from io.Reader, b []byte, start int) error {
	for r.have < start+len(b) {
		n, err := from.Read(b[r.have-start:])
		r.have += n
		if err != nil && r.have < start+len(b) {
			if errors.Is(err, io.EOF) {
				err = r.fail(io.ErrUnexpectedEOF)
			}
			return err
		}
	}
	return nil
}

// fail ends the direction with err.
func (r *reader) fail(err error) error {
	r.err = err
	if r.body != nil {
		buffers.Put(r.body)
		r.body = nil
	}
	return err
}

func (r *reader) open(body []byte) ([]byte, error) {
	if r.candidates != nil {
		return r.openFirst(body)
	}
	if r.aead == nil {
		if binary.BigEndian.Uint32(body) != checksum(r.length[:], body[crcSize:]) {
			return nil, ErrGarbled
		}
		return body[crcSize:], nil
	}
	payload, err := r.aead.Open(body[:0], r.nonce[:], body, r.length[:])
	if err != nil {
		return nil, ErrForged
	}
	r.nextNonce()
	return payload, nil
}

// openFirst finds the key that the other side uses.
func (r *reader) openFirst(body []byte) ([]byte, error) {
	for _, c := range r.candidates {
		payload, err := c.aead.Open(nil, r.nonce[:], body, r.length[:])
		if err == nil {
			r.key = c.key
			r.aead = c.aead
			r.candidates = nil
			r.nextNonce()
			return payload, nil
		}
	}
	return nil, ErrForged
}
