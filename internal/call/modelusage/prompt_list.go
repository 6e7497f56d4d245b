package modelusage

import "bytes"

// promptList counts the prompts of a request that has a list of them. The model answers each one separately. It also counts
// the documents to rerank, which get no answers.
//
// Servers differ in which member they read, so all lists are added up.
type promptList struct {
	count, documents int64

	member  listKind // of the request's current member
	pending bool     // the current element counts if its content shows that it is a prompt
}

// listKind says how a list holds several prompts.
type listKind uint8

const (
	noPrompts    listKind = iota
	plainPrompts          // as texts or lists of token IDs. A list of numbers is one prompt.
	embeddings            // as lists of vectors. A list of vectors is one prompt.
	documents
)

// key reads a key of an object. The request itself has depth 1.
func (l *promptList) key(depth int, key []byte) {
	switch {
	case depth == 1:
		l.member = listKindOf(key)
		l.pending = false
	case depth == 3 && string(key) == "prompt_string": // llama.cpp's prompt with media; other objects are messages
		l.confirm()
	}
}

func listKindOf(key []byte) listKind {
	for _, name := range [...]string{"prompt", "prompt_embeds", "text", "input_ids"} {
		if bytes.EqualFold(key, []byte(name)) {
			return plainPrompts
		}
	}
	switch string(key) {
	case "input_embeds":
		return embeddings
	case "documents", "texts":
		return documents
	}
	return noPrompts
}

// element reads the first byte of a value in an array. A list that is a member of the request has depth 2.
func (l *promptList) element(depth int, first byte) {
	switch {
	case depth == 2 && l.member == documents:
		l.documents++
	case l.member == noPrompts, l.member == documents:
	case depth == 2 && l.member == plainPrompts && (first == '"' || first == '['):
		l.count++
		l.pending = false
	case depth == 2:
		l.pending = true
	case depth == 3 && first == '[':
		l.confirm()
	}
}

func (l *promptList) confirm() {
	if l.pending {
		l.count++
		l.pending = false
	}
}
