package expression

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/google/cel-go/common/ast"
	"github.com/google/cel-go/common/operators"

	"github.com/sluice-dev/sluice/internal/request"
	"github.com/sluice-dev/sluice/internal/request/canonical"
)

// This file turns a value that a user has typed, such as a client's address, into the key that an expression makes of it.

// Spell returns the key that a typed text stands for. That is the text itself if the expression can return it, and otherwise
// the result for a request with that value. If there is no such result, or more than one, Spell returns the text and false.
func (s *String) Spell(typed string) (key string, ok bool) {
	if typed == "" || s.form.canReturn(typed) { // any expression may fail, and then its key is empty
		return typed, true
	}
	if network, ok := s.NetworkOf(typed); ok {
		return network, true
	}
	if keys := s.form.keysOf(typed); len(keys) == 1 && keys[0] != "" {
		return keys[0], true
	}
	return typed, false
}

// NetworkOf returns the one address or network that the expression makes of an address, if that differs from the text.
func (s *String) NetworkOf(address string) (_ string, ok bool) {
	keys := slices.DeleteFunc(s.form.keysOf(address), func(key string) bool {
		_, isNetwork := ParseNetwork(key)
		_, isAddress := canonical.Address(key)
		return key == address || !isNetwork && !isAddress
	})
	if len(keys) != 1 {
		return "", false
	}
	return keys[0], true
}

// SpellPrefix returns the beginning of a key in the case that the expression returns.
func (s *String) SpellPrefix(typed string) string {
	f := s.form
	for f != nil && (f.kind == networkForm || f.kind == trimmedForm) {
		f = f.inner
	}
	switch {
	case f == nil:
	case f.kind == upperForm:
		return upperASCII(typed)
	case f.kind == lowerForm, f.kind == hostForm, f.kind == addressForm, f.kind == hashedForm:
		return lowerASCII(typed)
	}
	return typed
}

// keyForm is what an expression does to the value that it reads. Nil stands for an expression that may return any text.
type keyForm struct {
	kind         formKind
	text         string // of a constant, a prefix or a separator
	network      network
	inner, other *keyForm // other is the second branch of a choice, or the new text of a replacement
}

type formKind uint8

const (
	constantForm formKind = iota
	choiceForm
	prefixedForm
	addressForm
	hostForm
	networkForm
	lowerForm
	upperForm
	trimmedForm
	hashedForm
	joinedForm // several values, with the text between or after them
	splitForm  // one of the pieces between the text
	replacedForm
)

// keyFormBytes is the memory of one keyForm.
const keyFormBytes = 64

func (f *keyForm) memory() int64 {
	if f == nil {
		return 0
	}
	return keyFormBytes + f.inner.memory() + f.other.memory()
}

func keyFormOf(e ast.Expr) *keyForm {
	if text, ok := literalString(e); ok {
		return &keyForm{kind: constantForm, text: text}
	}
	switch lookup, _ := lookupOf(e); {
	case lookup.From == SourceAddress:
		return &keyForm{kind: addressForm}
	case lookup.From == Host:
		return &keyForm{kind: hostForm}
	case lookup.From == Method:
		return &keyForm{kind: upperForm}
	case e.Kind() != ast.CallKind:
		return nil
	}
	call := e.AsCall()
	switch args := call.Args(); call.FunctionName() {
	case operators.Conditional:
		return &keyForm{kind: choiceForm, inner: keyFormOf(args[1]), other: keyFormOf(args[2])}
	case operators.Add:
		if prefix, ok := literalString(args[0]); ok {
			return &keyForm{kind: prefixedForm, text: prefix, inner: keyFormOf(args[1])}
		}
		if text, ok := literalString(args[1]); ok {
			return &keyForm{kind: joinedForm, text: text}
		}
		if left := keyFormOf(args[0]); left != nil && (left.kind == joinedForm || left.kind == prefixedForm) {
			return &keyForm{kind: joinedForm, text: left.text}
		}
	case operators.Index:
		return pieceOf(args[0])
	case networkFunction:
		n, _ := networkOf(call)
		return &keyForm{kind: networkForm, network: n, inner: keyFormOf(call.Target())}
	case "lowerAscii":
		return &keyForm{kind: lowerForm, inner: keyFormOf(call.Target())}
	case "upperAscii":
		return &keyForm{kind: upperForm, inner: keyFormOf(call.Target())}
	case replaceFunction:
		return replacedFormOf(call)
	case "trim":
		return &keyForm{kind: trimmedForm, inner: keyFormOf(call.Target())}
	case sha256Function:
		return &keyForm{kind: hashedForm, inner: keyFormOf(args[0])}
	}
	return nil
}

// pieceOf returns the form of an element of a list, if split has made that list.
func pieceOf(list ast.Expr) *keyForm {
	if list.Kind() != ast.CallKind {
		return nil
	}
	call := list.AsCall()
	if call.FunctionName() != "split" || len(call.Args()) != 1 {
		return nil
	}
	if separator, _ := literalString(call.Args()[0]); separator != "" {
		return &keyForm{kind: splitForm, text: separator, inner: keyFormOf(call.Target())}
	}
	return nil
}

// allowsCase reports whether a part of a key has the case that the expression returns.
func (f *keyForm) allowsCase(part string) bool {
	setsCase := f != nil && (f.kind == lowerForm || f.kind == upperForm)
	return !setsCase || f.canReturn(part)
}

// canReturn reports whether some request may have a key. In doubt it says yes, so that a real key is never respelled.
func (f *keyForm) canReturn(key string) bool {
	if f == nil {
		return true
	}
	result, ok := f.apply(key)
	switch f.kind {
	case constantForm:
		return key == f.text
	case choiceForm:
		return f.inner.canReturn(key) || f.other.canReturn(key)
	case prefixedForm:
		rest, found := strings.CutPrefix(key, f.text)
		return found && (rest == "" || f.inner.canReturn(rest))
	case hashedForm:
		return len(key) == 2*sha256.Size && strings.Trim(key, "0123456789abcdef") == ""
	case networkForm:
		if _, isAddress := f.network.containing(key); !isAddress {
			return f.inner.canReturn(key)
		}
	case replacedForm:
		return f.survivesReplacing(key)
	case splitForm:
		return ok && f.inner.allowsCase(key)
	case trimmedForm:
		if !f.inner.allowsCase(key) {
			return false
		}
	default:
	}
	return ok && result == key
}

// keysOf returns the different keys that the branches of an expression make of a value.
func (f *keyForm) keysOf(value string) (keys []string) {
	if f == nil {
		return []string{value}
	}
	if f.kind == prefixedForm {
		value = strings.TrimPrefix(value, f.text)
	}
	values := f.inner.keysOf(value)
	if f.kind == choiceForm {
		values = append(values, f.other.keysOf(value)...)
	} else if _, isNetwork := ParseNetwork(value); isNetwork && f.kind == networkForm {
		values = []string{value} // it stands for its addresses
	}
	for _, v := range values {
		if key, ok := f.apply(v); ok && !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// apply takes the last step of an expression. It returns false if the value cannot be the input of that step.
func (f *keyForm) apply(value string) (key string, ok bool) {
	switch f.kind {
	case constantForm:
		return f.text, strings.EqualFold(value, f.text)
	case prefixedForm:
		return f.text + value, true
	case addressForm:
		address, ok := canonical.Address(value)
		return address.String(), ok
	case hostForm:
		var h request.HTTP
		_, _ = (&canonical.Received{Host: value}).Describe(&h) // only a path can be malformed
		return h.Host, !strings.Contains(value, "/")
	case networkForm:
		if key, ok := f.network.containing(value); ok {
			return key, true
		}
	case lowerForm:
		return lowerASCII(value), true
	case upperForm:
		return upperASCII(value), true
	case trimmedForm:
		return strings.TrimSpace(value), true
	case replacedForm:
		return strings.ReplaceAll(value, f.text, f.other.text), true
	case hashedForm:
		return hashOf(value), true
	case joinedForm:
		return value, strings.Contains(value, f.text)
	case splitForm:
		return value, !strings.Contains(value, f.text)
	case choiceForm:
	}
	return value, true
}

// containing returns the key of an address, or of a network whose addresses all have the same key.
func (n network) containing(text string) (key string, ok bool) {
	if typed, isNetwork := ParseNetwork(text); isNetwork {
		bits := n.bits6
		if typed.Addr().Is4() {
			bits = cmp.Or(n.bits4, typed.Addr().BitLen())
		}
		if typed.Bits() < bits {
			return "", false
		}
		text = typed.Addr().String()
	}
	out, ok := n.appendTo(nil, text)
	return string(out), ok
}
