package report

import (
	"encoding/json"
	"fmt"
	"io"
)

// Read reads a State from JSON. It passes each policy to the function policy and does not keep
// it, because ten thousand policies need megabytes. State.Policies is then an empty list, or
// nil if the JSON has no policies.
func Read(r io.Reader, policy func(*Policy)) (*State, error) {
	in := json.NewDecoder(r)
	if err := expect(in, json.Delim('{')); err != nil {
		return nil, err
	}
	var policies []Policy
	rest := map[string]json.RawMessage{}
	for in.More() {
		name, err := in.Token()
		if err != nil {
			return nil, err
		}
		if name == "policies" {
			policies, err = readPolicies(in, policy)
		} else {
			var value json.RawMessage
			err = in.Decode(&value)
			rest[name.(string)] = value
		}
		if err != nil {
			return nil, err
		}
	}
	if err := expect(in, json.Delim('}')); err != nil {
		return nil, err
	}
	text, err := json.Marshal(rest)
	if err != nil {
		return nil, err
	}
	state := &State{}
	if err := json.Unmarshal(text, state); err != nil {
		return nil, err
	}
	state.Policies = policies
	return state, nil
}

// readPolicies passes each policy of a list to the function policy. It returns an empty list,
// or nil for null.
func readPolicies(in *json.Decoder, policy func(*Policy)) ([]Policy, error) {
	switch begin, err := in.Token(); {
	case err != nil:
		return nil, err
	case begin == nil:
		return nil, nil
	case begin != json.Delim('['):
		return nil, fmt.Errorf("policies is %v, want a list", begin)
	}
	for in.More() {
		var p Policy
		if err := in.Decode(&p); err != nil {
			return nil, err
		}
		policy(&p)
	}
	return []Policy{}, expect(in, json.Delim(']'))
}

// expect reads one token, and returns an error if it is not the wanted one.
func expect(in *json.Decoder, want json.Token) error {
	got, err := in.Token()
	if err == nil && got != want {
		err = fmt.Errorf("got %v, want %v", got, want)
	}
	return err
}
