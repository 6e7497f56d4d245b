package call

import (
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/sluice-dev/sluice/enforcer/engine"
	"github.com/sluice-dev/sluice/enforcer/limit"
)

// A bound handle is HANDLE~NAMESPACE~TAG. The tag is that of the text before it, so every enforcer can
// check the handle, and no caller can change it.
const boundSeparator = "~"

// usualBound is room for most bound handles, in bytes. Longer ones cost an allocation.
const usualBound = 256

// BindHandle returns a handle that names the namespace of its hold. ParseHandle accepts both forms.
func BindHandle(e *engine.Engine, handle, namespace string) string {
	return string(appendBound(make([]byte, 0, usualBound), e, handle, namespace))
}

func appendBound(empty []byte, e *engine.Engine, handle, namespace string) []byte {
	b := append(append(empty, handle...), boundSeparator...)
	b = append(append(b, namespace...), boundSeparator...)
	tag := e.Tag(b)
	return base64.RawURLEncoding.AppendEncode(b, tag[:])
}

// NamespaceOf returns the namespace of a bound handle. Its errors are those of ParseHandle.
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
