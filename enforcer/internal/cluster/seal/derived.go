package seal

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"log/slog"
	"time"

	"github.com/sluice-dev/sluice/internal/format/gossipkey"
	"github.com/sluice-dev/sluice/internal/process/panics"
)

// renewalTime is how long the key of a replaced secret still opens messages. Pods see a change of a
// Secret within two minutes.
const renewalTime = 10 * time.Minute

// OpenDerived is like OpenFile for a file with any secret that all enforcers have, such as a private key.
func OpenDerived(path string, log *slog.Logger) (*File, error) {
	f := &File{path: path, log: log}
	var forget *time.Timer
	f.parse = func(secret []byte) ([]gossipkey.Key, error) {
		if len(secret) < gossipkey.Size {
			return nil, errors.New("the file is too short for a secret")
		}
		mac := hmac.New(sha256.New, secret)
		mac.Write([]byte("sluice gossip key"))
		key, err := gossipkey.New(bytes.NewReader(mac.Sum(nil)))
		switch old := f.ring.Keys(); {
		case len(old) == 0:
			return []gossipkey.Key{key}, err
		case old[0] == key:
			return old, err
		default:
			if forget != nil {
				forget.Stop()
			}
			forget = time.AfterFunc(renewalTime, panics.Func(func() { _ = f.ring.Set([]gossipkey.Key{key}) })) // one key is valid
			return []gossipkey.Key{key, old[0]}, err
		}
	}
	return f.open()
}
