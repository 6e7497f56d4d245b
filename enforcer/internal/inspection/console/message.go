package console

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"sync"
)

// maxMessage is the highest size of a message that decode accepts, in bytes of JSON.
const maxMessage = 8 << 20

// message is what two enforcers send each other. With only From, it is the question for a Share.
// Readers ignore unknown fields, so a later release can add some.
type message struct {
	From  string `json:"from"`
	Share *Share `json:"share,omitempty"`

	AskPast *pastQuestion `json:"askPast,omitempty"`
	Past    *past         `json:"past,omitempty"`

	Search *searchQuestion `json:"search,omitempty"`
	Found  *searchAnswer   `json:"found,omitempty"`
}

// compressors keeps gzip.Writers, because a new one takes longer than most messages.
var compressors = sync.Pool{New: func() any {
	zip, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return zip
}}

// encode returns a message as compressed JSON.
func encode(m *message) []byte {
	var out bytes.Buffer
	zip := compressors.Get().(*gzip.Writer)
	defer compressors.Put(zip)
	zip.Reset(&out)
	_ = json.NewEncoder(zip).Encode(m) // JSON can represent all fields, and a Buffer takes all bytes
	_ = zip.Close()
	return out.Bytes()
}

func decode(text []byte) (*message, error) {
	zip, err := gzip.NewReader(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("the message is not gzip: %w", err)
	}
	m := &message{}
	if err := json.NewDecoder(io.LimitReader(zip, maxMessage)).Decode(m); err != nil {
		return nil, fmt.Errorf("the message is not valid JSON: %w", err)
	}
	return m, nil
}
