// Package maxwait has what the front ends and the client share about a caller that lets its request wait its turn.
package maxwait

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Longest is the longest wait that a limit can allow. A caller may declare more, which counts as Longest.
const Longest = time.Minute

// Parse reads a declared wait. An empty text means no wait. The error names the field.
func Parse(field, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%s is %.100q: write how long a request may wait its turn, such as 5s or 500ms", field, text)
	}
	return min(d, Longest), nil
}

// StoppingMessage is the text of Stopping.
const StoppingMessage = "this enforcer is stopping, and the request has to wait its turn: ask another one"

// stoppingReason is part of the protocol, see Request.wait in limits.proto.
const stoppingReason = "ENFORCER_STOPPING"

// Stopping returns the gRPC error for a request that an enforcer no longer lets wait, because it is stopping.
func Stopping() error {
	s := status.New(codes.Unavailable, StoppingMessage)
	if detailed, err := s.WithDetails(&errdetails.ErrorInfo{Domain: "sluice.dev", Reason: stoppingReason}); err == nil {
		s = detailed
	}
	return s.Err()
}

// IsStopping reports whether an error is a result of Stopping. Unlike other failures, it says that a limit has no room
// for the request.
func IsStopping(err error) bool {
	s, _ := status.FromError(err)
	return slices.ContainsFunc(s.Details(), func(detail any) bool {
		info, ok := detail.(*errdetails.ErrorInfo)
		return ok && info.GetReason() == stoppingReason
	})
}
