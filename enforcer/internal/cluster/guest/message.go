package guest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/sluice-dev/sluice/internal/format/denial"
	"github.com/sluice-dev/sluice/internal/format/inspect"
	"github.com/sluice-dev/sluice/internal/format/report"
	"github.com/sluice-dev/sluice/internal/policy"
)

// The first byte of a message is its kind. The messages of the console begin with another one.
// Earlier releases ignore these messages.
const (
	questionKind = 'Q'
	answerKind   = 'A'
)

// errForeign means that a message is of another protocol.
var errForeign = errors.New("this is no message between a guest and its host")

// question is what a guest sends. Readers ignore unknown fields.
type question struct {
	report.Guest

	// Received is the digest of the last policies that the guest has received. They may not be in
	// force, because it may have rejected them.
	Received string `json:"received,omitempty"`

	Usage   Usage           `json:"usage,omitzero"`    // since the last question
	Clients []inspect.Share `json:"clients,omitempty"` // if the last answer had Sample
	Names   *nameBatch      `json:"names,omitempty"`   // if the last answer had NameTable
	Denials []denial.Sum    `json:"denials,omitempty"` // since the last question, if the last answer had LogsDenials

	// Recent replaces the guest's earlier list, unless it is nil. Each host gets one with the first question.
	Recent []inspect.RecentClient `json:"recent,omitzero"`
}

// answer is what a host returns: a line of JSON, and then the encoded policies if there are any.
type answer struct {
	Host string `json:"host"`

	// Refers means that this enforcer is a guest too, or has no policies yet.
	Refers bool `json:"refers,omitempty"`

	// Sample asks the guest to sample its clients.
	Sample bool `json:"sample,omitempty"`

	UnavailableStatus int `json:"unavailableStatus,omitempty"` // see HostOptions

	// LogsDenials asks the guest for the sums of its denials.
	LogsDenials bool `json:"logsDenials,omitempty"`

	// NameTable asks for the names of clients. It changes when the host may lack names that it has confirmed. NameBatch
	// confirms the names of the question.
	NameTable string `json:"nameTable,omitempty"`
	NameBatch uint64 `json:"nameBatch,omitempty"`

	Digest   string `json:"digest,omitempty"` // of the policies in force
	policies []byte // nil: the guest has received them
}

func (q *question) encode() []byte { return append([]byte{questionKind}, jsonOf(q)...) }

func (a *answer) encode() []byte {
	return append(append(append([]byte{answerKind}, jsonOf(a)...), '\n'), a.policies...)
}

// jsonOf encodes one of the types above, which always succeeds.
func jsonOf(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

// decode returns a question or an answer.
func decode(message []byte) (*question, *answer, error) {
	if len(message) == 0 {
		return nil, nil, errForeign
	}
	switch text := message[1:]; message[0] {
	case questionKind:
		q := &question{}
		if err := json.Unmarshal(text, q); err != nil {
			return nil, nil, fmt.Errorf("the question of a guest: %w", err)
		}
		return q, nil, nil
	case answerKind:
		a := &answer{}
		header, policies, _ := bytes.Cut(text, []byte("\n"))
		if err := json.Unmarshal(header, a); err != nil {
			return nil, nil, fmt.Errorf("the answer to a guest: %w", err)
		}
		if len(policies) > 0 {
			a.policies = policies
		}
		return nil, a, nil
	}
	return nil, nil, errForeign
}

// encodedDocument keeps the encoding of the last document, because many guests ask for it.
type encodedDocument struct {
	digest string
	text   []byte
}

func (e *encodedDocument) of(d *policy.Document, digest string) ([]byte, error) {
	if e.digest != digest || e.text == nil {
		text, err := policy.Encode(d)
		if err != nil {
			return nil, err
		}
		e.digest = digest
		e.text = text
	}
	return e.text, nil
}
