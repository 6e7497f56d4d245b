package modelusage

import "encoding/binary"

// The first two bytes of a WebSocket frame. See RFC 6455, section 5.2.
const (
	finalBit     = 0x80
	reservedBits = 0x70 // an extension, such as compression, has changed the payload
	controlBit   = 0x08
	opcodeBits   = 0x0f
	binaryOpcode = 0x02

	maskBit    = 0x80
	lengthBits = 0x7f
	length16   = 126
	length64   = 127
)

// closeFrame tells a client why its socket ends. The status is 1008, policy violation.
const closeFrame = "\x88\x18\x03\xf0" + "rate limit is exceeded"

// receiver takes the messages of one direction of a socket.
type receiver interface {
	beginMessage()
	payload(p []byte)
	endMessage()
}

// frames splits one direction of a WebSocket into messages, and skips control frames.
type frames struct {
	header    [14]byte
	have      int    // bytes of the header
	inPayload bool   // the header is complete
	left      uint64 // bytes of the payload
	maskAt    int    // position in the mask

	// These describe the current or last message.
	inMessage          bool
	binary, compressed bool
	size               int64 // bytes

	unmasked [512]byte
}

// read passes the start of p to a receiver, and returns its length. It stops at the end of a frame.
func (f *frames) read(p []byte, to receiver) (n int) {
	for ; !f.inPayload; n++ {
		if n == len(p) {
			return n
		}
		f.header[f.have] = p[n]
		f.have++
		if f.have >= 2 && f.have == f.headerSize() {
			f.beginFrame(to)
		}
	}
	p = p[n:][:min(uint64(len(p)-n), f.left)]
	f.left -= uint64(len(p))
	isData := f.header[0]&controlBit == 0
	if isData {
		f.deliver(p, to)
	}
	if f.left == 0 {
		f.have = 0
		f.inPayload = false
		if isData && f.header[0]&finalBit != 0 {
			f.inMessage = false
			to.endMessage()
		}
	}
	return n + len(p)
}

func (f *frames) headerSize() int {
	size := 2
	switch f.header[1] & lengthBits {
	case length16:
		size += 2
	case length64:
		size += 8
	}
	if f.header[1]&maskBit != 0 {
		size += 4
	}
	return size
}

func (f *frames) beginFrame(to receiver) {
	f.inPayload = true
	f.maskAt = 0
	f.left = uint64(f.header[1] & lengthBits)
	switch f.left {
	case length16:
		f.left = uint64(binary.BigEndian.Uint16(f.header[2:]))
	case length64:
		f.left = binary.BigEndian.Uint64(f.header[2:])
	}
	if first := f.header[0]; first&controlBit == 0 && !f.inMessage {
		f.inMessage = true
		f.size = 0
		f.binary = first&opcodeBits == binaryOpcode
		f.compressed = first&reservedBits != 0
		to.beginMessage()
	}
}

func (f *frames) deliver(p []byte, to receiver) {
	f.size += int64(len(p))
	switch {
	case f.compressed:
	case f.header[1]&maskBit == 0:
		to.payload(p)
	default:
		for mask := [4]byte(f.header[f.have-4:]); len(p) > 0; {
			n := copy(f.unmasked[:], p)
			for i := range n {
				f.unmasked[i] ^= mask[(f.maskAt+i)&3]
			}
			to.payload(f.unmasked[:n])
			f.maskAt = (f.maskAt + n) & 3
			p = p[n:]
		}
	}
}

// unitsBySize estimates the current message if its content is not understood. A message is never free.
func (f *frames) unitsBySize(isJSON bool) int64 {
	switch {
	case f.compressed:
		return f.size * perToken
	case f.binary && !isJSON: // audio
		return 1 + f.size*perToken/bytesPerUpload
	}
	return f.size * perToken / bytesPerUnreadable
}
