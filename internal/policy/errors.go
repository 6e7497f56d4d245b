package policy

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluice-dev/sluice/internal/policy/expression"
)

// Error is an error in one field of a policy.
type Error struct {
	Policy       string // namespace/name
	Field        string // as in the RateLimitPolicy: spec.limits[0].key[1]
	Line, Column int    // position in an expression, from 1; 0 for other fields
	Message      string // the problem, and what to write instead
}

// Error returns the policy, the field and the message in one line.
func (e *Error) Error() string { return e.Policy + ": " + e.Detail() }

// Detail returns the error without the policy's name.
func (e *Error) Detail() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.Field, e.Message)
	}
	return fmt.Sprintf("%s: %d:%d: %s", e.Field, e.Line, e.Column, e.Message)
}

// Errors returns the list of errors in the result of Compile or CompilePolicy.
func Errors(err error) []*Error {
	var joined interface{ Unwrap() []error }
	if errors.As(err, &joined) {
		var all []*Error
		for _, e := range joined.Unwrap() {
			all = append(all, Errors(e)...)
		}
		return all
	}
	if one, ok := errors.AsType[*Error](err); ok {
		return []*Error{one}
	}
	return nil
}

// faults collects the errors of one policy.
type faults struct {
	policy string
	all    []error
}

func (f *faults) add(field, format string, args ...any) {
	f.all = append(f.all, &Error{Policy: f.policy, Field: field, Message: fmt.Sprintf(format, args...)})
}

// addErr adds an error with its position, if it comes from an expression.
func (f *faults) addErr(field string, err error) {
	fault := &Error{Policy: f.policy, Field: field, Message: err.Error()}
	if in, ok := errors.AsType[*expression.Error](err); ok {
		fault.Line = in.Line
		fault.Column = in.Column
		fault.Message = strings.TrimSpace(in.Message)
	}
	f.all = append(f.all, fault)
}

func (f *faults) err() error { return errors.Join(f.all...) }
