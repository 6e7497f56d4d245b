package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/sluice-dev/sluice/internal/testkit/program"
)

// grpcMethod has a limit of one call an hour.
const grpcMethod = "/shop.Orders/List"

// checkGRPC checks the gRPC status of both local replies of the module: a denial, and onFailure: Deny.
func (g *guests) checkGRPC() error {
	for _, m := range g.envoys {
		if err := g.checkLocalReply(m, http.StatusTooManyRequests, codes.ResourceExhausted); err != nil {
			return err
		}
	}
	m, err := g.newMember()
	if err != nil {
		return err
	}
	// Its only peer is itself, so it never gets policies.
	l := listener(m.traffic, object{}, module(object{"domain": "shop", "peers": m.gossip, "gossipListen": m.gossip, "onFailure": "Deny"}))
	if err := g.startEnvoy("without-pool", m, bootstrap(m.admin, []object{l}, cluster("app", g.app.address, false)), "--use-dynamic-base-id"); err != nil {
		return err
	}
	defer program.Stop(m.Program)
	return g.checkLocalReply(m, http.StatusServiceUnavailable, codes.Unavailable)
}

// checkLocalReply sends plain HTTP requests until an Envoy rejects them, and then makes one gRPC call.
func (g *guests) checkLocalReply(m *member, httpStatus int, want codes.Code) error {
	var header http.Header
	err := g.Eventually("a local reply", func() error {
		resp, err := client.Get("http://" + m.traffic + grpcMethod)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		header = resp.Header
		if resp.StatusCode != httpStatus {
			return fmt.Errorf("status %d, want %d", resp.StatusCode, httpStatus)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if header.Get("Grpc-Status") != "" {
		return errors.New("a plain HTTP request gets a grpc-status")
	}
	conn, err := grpc.NewClient(m.traffic, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the call has ended
	ctx, cancel := context.WithTimeout(g.Context, client.Timeout)
	defer cancel()
	if got := status.Convert(conn.Invoke(ctx, grpcMethod, &emptypb.Empty{}, &emptypb.Empty{})); got.Code() != want {
		return fmt.Errorf("a gRPC call gets %v (%s), want %v", got.Code(), got.Message(), want)
	}
	return nil
}
