package token

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const (
	// keysInterval is how often the keys are read, and keysRetry how often after an error.
	keysInterval, keysRetry = time.Hour, 30 * time.Second

	// keysPause is the shortest time between two reads. Tokens with an unknown key start one.
	keysPause = 5 * time.Second
)

// keySet has the public keys with which the cluster signs tokens. It is immutable.
type keySet struct {
	text []byte
	byID map[string]any
}

// parseKeys parses a JSON Web Key Set.
func parseKeys(text []byte) (*keySet, error) {
	var parsed jose.JSONWebKeySet
	if err := json.Unmarshal(text, &parsed); err != nil {
		return nil, err
	}
	keys := &keySet{text: text, byID: map[string]any{}}
	for _, key := range parsed.Keys {
		if key.IsPublic() {
			keys.byID[key.KeyID] = key.Key
		}
	}
	if len(keys.byID) == 0 {
		return nil, errors.New("the answer has no public key")
	}
	return keys, nil
}

// followKeys keeps the keys up to date until ctx ends. After an error the last ones stay in force.
func (v *Verifier) followKeys(ctx context.Context) {
	for failed := false; ; {
		err := v.readKeys(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			v.options.Log.Warn("cannot read the keys that sign ServiceAccount tokens, so a token with an unknown key waits for the API server; trying again",
				"path", keysPath, "error", err)
		}
		next := keysInterval
		failed = err != nil
		v.keysRead.Store(!failed)
		if failed {
			next = keysRetry
		}
		select {
		case <-time.After(keysPause):
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(next - keysPause):
		case <-v.wantKeys:
		case <-ctx.Done():
			return
		}
	}
}

func (v *Verifier) readKeys(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, keysPause)
	defer cancel()
	text, err := v.options.Cluster.Keys(limited)
	if err != nil || bytes.Equal(text, v.keys.Load().text) {
		return err
	}
	keys, err := parseKeys(text)
	if err != nil {
		return err
	}
	v.keys.Store(keys)
	v.options.SaveKeys(text)
	return nil
}
