package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/encoding/protowire"
)

// The methods and constants of the gubernator API that this program uses. The messages are
// encoded by hand, because they are few and small. Their field numbers are in gubernator.proto
// of github.com/gubernator-io/gubernator.
const (
	gubernatorLimits = "/pb.gubernator.V1/GetRateLimits"
	gubernatorLive   = "/pb.gubernator.V1/LiveCheck"

	// leakyBucket selects the algorithm that other products call a token bucket. The "token
	// bucket" of gubernator is a fixed window.
	leakyBucket = 1
	overLimit   = 1
)

// gubernator is a connection to a gubernator node that accepts calls of the rate limit service.
// It translates each one into GetRateLimits, with the limit in the message. gubernator runs
// with its default behaviour: the owner of a key decides, and nodes call it in batches.
type gubernator struct {
	conn
	quotas []quota
}

// Invoke implements grpc.ClientConnInterface for load.Call.
func (g gubernator) Invoke(ctx context.Context, _ string, args, reply any, _ ...grpc.CallOption) error {
	req := args.(*rlsv3.RateLimitRequest)
	entry := req.Descriptors[0].Entries[0]
	at := slices.IndexFunc(g.quotas, func(q quota) bool { return q.domain == req.Domain })
	if at < 0 {
		return fmt.Errorf("no quota has the domain %q", req.Domain)
	}
	q := g.quotas[at]
	if q.over != nil && strings.HasPrefix(entry.Value, overPrefix) {
		q = *q.over
	}
	var got []byte
	if err := g.conn.Invoke(ctx, gubernatorLimits, question(req.Domain, entry.Value, &q), &got, grpc.ForceCodec(plain{})); err != nil {
		return err
	}
	over, err := verdict(got)
	if err != nil {
		return fmt.Errorf("gubernator: %w", err)
	}
	resp := reply.(*rlsv3.RateLimitResponse)
	resp.OverallCode = rlsv3.RateLimitResponse_OK
	if over {
		resp.OverallCode = rlsv3.RateLimitResponse_OVER_LIMIT
	}
	return nil
}

// question encodes a GetRateLimitsReq for one request.
func question(name, key string, q *quota) []byte {
	var b []byte // fields by number; zero values are omitted
	for number, text := range [...]string{1: name, 2: key} {
		if text != "" {
			b = protowire.AppendString(protowire.AppendTag(b, protowire.Number(number), protowire.BytesType), text)
		}
	}
	for number, v := range [...]int{3: 1, 4: q.requests, 5: int(1000 * q.seconds), 6: leakyBucket, 8: q.burst} {
		if v != 0 {
			b = protowire.AppendVarint(protowire.AppendTag(b, protowire.Number(number), protowire.VarintType), uint64(v))
		}
	}
	return protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), b)
}

// verdict decodes a GetRateLimitsResp for one request.
func verdict(b []byte) (over bool, err error) {
	answers := 0
	err = fields(b, func(number protowire.Number, _ uint64, text []byte) error {
		if number != 1 {
			return nil
		}
		answers++
		return fields(text, func(number protowire.Number, v uint64, text []byte) error {
			switch {
			case number == 5 && len(text) > 0:
				return errors.New(string(text))
			case number == 1:
				over = v == overLimit
			}
			return nil
		})
	})
	if err == nil && answers != 1 {
		err = fmt.Errorf("%d answers to one question", answers)
	}
	return over, err
}

// fields calls f for each field of a message, with its integer or its bytes.
func fields(b []byte, f func(number protowire.Number, v uint64, text []byte) error) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		var v uint64
		var text []byte
		switch kind {
		case protowire.VarintType:
			v, n = protowire.ConsumeVarint(b)
		case protowire.BytesType:
			text, n = protowire.ConsumeBytes(b)
		default:
			n = protowire.ConsumeFieldValue(number, kind, b)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		if err := f(number, v, text); err != nil {
			return err
		}
	}
	return nil
}

// plain is a gRPC codec for encoded messages.
type plain struct{}

// Name implements encoding.Codec. The server decodes the message with the codec of this name.
func (plain) Name() string { return "proto" }

// Marshal implements encoding.Codec.
func (plain) Marshal(v any) ([]byte, error) { return v.([]byte), nil }

// Unmarshal implements encoding.Codec.
func (plain) Unmarshal(b []byte, v any) error {
	*v.(*[]byte) = slices.Clone(b)
	return nil
}

// gubernator connects to the nodes in --gubernator. The user starts and stops them. If a node
// does not answer, the error has its address.
func (s *stage) gubernator(quotas []quota) (r contender, err error) {
	quotas = slices.Clone(quotas)
	connect := func(address string) (conn, error) {
		c, err := dial(address)
		return gubernator{c, quotas}, err
	}
	for _, address := range s.opts.gubernator {
		c, err := connect(address)
		if err != nil {
			return r, err
		}
		var alive []byte // ignored: a node reports itself as unhealthy for minutes after heavy load
		if err := c.(gubernator).conn.Invoke(s.Context, gubernatorLive, []byte{}, &alive, grpc.ForceCodec(plain{})); err != nil {
			return r, fmt.Errorf("--gubernator %s: %w", address, err)
		}
		r.pods = append(r.pods, &pod{conn: c})
	}
	var all []*process
	for _, pid := range s.opts.gubernatorPIDs {
		all = append(all, &process{name: "gubernator", pid: pid})
	}
	r.server, err = newServer(fmt.Sprintf("gubernator, %d nodes, owners decide", len(r.pods)), all, s.opts.gubernator, connect)
	return r, err
}
