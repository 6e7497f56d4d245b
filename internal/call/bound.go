package call

import (
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/sluice-dev/sluice/internal/engine"
	"github.com/sluice-dev/sluice/internal/limit"
)

// A bound handle is HANDLE~NAMESPACE~TAG. The tag is that of the text before it, so every enforcer can
// check the handle, and no caller can change it.
const boundSeparator = "~"

// usualBound is the size in bytes of the buffer in which BindHandle builds its result. Longer handles cost an allocation.
const usualBound = 256

// BindHandle appends a namespace and a keyed hash to a handle, so that any enforcer can check which namespace the hold
// belongs to, and no caller can change that. ParseHandle accepts both forms.
func BindHandle(e *engine.Engine, handle, namespace string) string {
	return string(appendBound(make([]byte, 0, usualBound), e, handle, namespace))
}

func appendBound(empty []byte, e *engine.Engine, handle, namespace string) []byte {
	b := append(append(empty, handle...), boundSeparator...)
	b = append(append(b, namespace...), boundSeparator...)
	tag := e.Tag(b)
	return base64.RawURLEncoding.AppendEncode(b, tag[:])
}

// NamespaceOf verifies a handle from BindHandle, and returns its namespace. The error is ErrHoldUnknown for an invalid
// handle, or ErrNoAnswer if this node may not have the pool's hash seed yet.
func NamespaceOf(now limit.Instant, e *engine.Engine, bound string) (string, error) {
	handle, rest, _ := strings.Cut(bound, boundSeparator)
	namespace, _, hasTag := strings.Cut(rest, boundSeparator)
	switch {
	case subtle.ConstantTimeCompare(appendBound(make([]byte, 0, usualBound), e, handle, namespace), []byte(bound)) == 1:
		return namespace, nil
	case hasTag && (e.Minority() || e.HandingOver(now)):
		return "", ErrNoAnswer
	}
	return "", errForeignHandle
}
