package call

import (
	"encoding/base64"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A bound handle is HANDLE~NAMESPACE~SIGNATURE. The pool's hash seed signs the text before the signature,
// so every enforcer can check it, and no caller can change it.
const boundSeparator = "~"

// boundTag begins the signed bytes of a bound handle. Those of tickets begin with 0 or 1.
const boundTag = 2

// BindHandle returns a handle that names the namespace of its hold. ParseHandle accepts both forms.
func BindHandle(e *engine.Engine, handle, namespace string) string {
	text := handle + boundSeparator + namespace + boundSeparator
	signed := e.Sign(tagged(text))
	return text + base64.RawURLEncoding.EncodeToString(signed[1+len(text):])
}

// NamespaceOf returns the namespace of a bound handle. Its errors are those of ParseHandle.
func NamespaceOf(now limit.Instant, e *engine.Engine, bound string) (string, error) {
	end := strings.LastIndex(bound, boundSeparator)
	_, namespace, ok := strings.Cut(bound[:max(end, 0)], boundSeparator)
	if !ok {
		return "", errForeignHandle
	}
	signed, err := base64.RawURLEncoding.AppendDecode(tagged(bound[:end+1]), []byte(bound[end+1:]))
	if err != nil {
		return "", errForeignHandle
	}
	b, err := verify(now, e, signed)
	if err == nil && len(b) != 1+end+1 {
		err = errForeignHandle
	}
	return namespace, err
}

func tagged(text string) []byte {
	const signatureRoom = 32
	return append(append(make([]byte, 0, 1+len(text)+signatureRoom), boundTag), text...)
}

// verify returns the content of signed bytes. Its errors are those of ParseHandle.
func verify(now limit.Instant, e *engine.Engine, signed []byte) ([]byte, error) {
	b, valid := e.Verify(signed)
	switch {
	case valid:
		return b, nil
	case e.Minority() || e.HandingOver(now):
		return nil, ErrNoAnswer
	}
	return nil, errForeignHandle
}
