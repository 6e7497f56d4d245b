package modelusage

import (
	"bytes"
	"slices"
)

// lateErrors begin the messages with which llama.cpp fails after the model has generated an answer. A client can cause them,
// and the message then has the answer.
var lateErrors = []string{"Failed to parse input at pos", "Invalid diff", "The model produced output", "[json.exception.type_error.316]"}

// maxErrorStart is how many bytes of an error are kept. Its message begins within them.
const maxErrorStart = 128

// failureText follows the member "error" of a response or an event.
type failureText struct {
	start []byte
	text  estimator
}

func (f *failureText) write(p []byte) {
	f.text.write(p)
	f.start = append(f.start, p[:min(len(p), maxErrorStart-len(f.start))]...)
}

// followsWork reports whether the error is one of lateErrors.
func (f *failureText) followsWork() bool {
	return len(f.start) > 0 && slices.ContainsFunc(lateErrors, func(message string) bool { return bytes.Contains(f.start, []byte(`"`+message)) })
}
