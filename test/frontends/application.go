package frontends

import (
	"context"
	"crypto/rand"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"
)

// workHeader names the work of a request that stays in the application. Other requests are answered at once.
const workHeader = "x-work"

// costHeader has the cost of a response. The application copies it from the request.
const costHeader = "x-real-cost"

// Application answers HTTP and gRPC behind a front end.
type Application struct {
	grpc *grpc.Server
	work sync.Map // by ID
}

// work lasts until finish is closed, or until its client leaves.
type work struct {
	id            string
	began, finish chan struct{}
}

// NewApplication returns an Application.
func NewApplication() *Application {
	a := &Application{}
	a.grpc = a.UnaryServer(nil)
	return a
}

func (a *Application) newWork() *work {
	w := &work{rand.Text(), make(chan struct{}), make(chan struct{})}
	a.work.Store(w.id, w)
	return w
}

func (a *Application) do(ctx context.Context, id string) {
	if found, ok := a.work.LoadAndDelete(id); ok {
		w := found.(*work)
		close(w.began)
		select {
		case <-w.finish:
		case <-ctx.Done():
		}
	}
}

func (a *Application) doGRPC(ctx context.Context) {
	a.do(ctx, strings.Join(metadata.ValueFromIncomingContext(ctx, workHeader), ""))
}

// ServeHTTP implements http.Handler.
func (a *Application) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") {
		a.grpc.ServeHTTP(w, r)
		return
	}
	setProviderQuota(w.Header())
	if cost := r.Header.Get(costHeader); cost != "" {
		w.Header().Set(costHeader, cost)
	}
	a.do(r.Context(), r.Header.Get(workHeader))
}

// UnaryServer returns a gRPC server on which all paths are unary methods. The interceptor may be nil.
func (a *Application) UnaryServer(intercept grpc.UnaryServerInterceptor) *grpc.Server {
	answer := func(ctx context.Context, _ any) (any, error) {
		a.doGRPC(ctx)
		return &emptypb.Empty{}, ctx.Err()
	}
	desc := &grpc.ServiceDesc{ServiceName: service}
	for _, path := range []string{oncePath, addressPath, CostPath, slotPath, streamPath, planPath} {
		desc.Methods = append(desc.Methods, grpc.MethodDesc{
			MethodName: strings.TrimPrefix(path, PathPrefix),
			Handler: func(_ any, ctx context.Context, _ func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
				if intercept == nil {
					return answer(ctx, nil)
				}
				return intercept(ctx, nil, &grpc.UnaryServerInfo{FullMethod: path}, answer)
			},
		})
	}
	server := grpc.NewServer()
	server.RegisterService(desc, nil)
	return server
}

// StreamServer returns a gRPC server on which all paths are streams with one message.
func (a *Application) StreamServer(intercept grpc.StreamServerInterceptor) *grpc.Server {
	return grpc.NewServer(grpc.StreamInterceptor(intercept), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		a.doGRPC(s.Context())
		return s.SendMsg(&emptypb.Empty{})
	}))
}

// Serve serves HTTP/1 and HTTP/2 on a free port of the loopback address, until stop is called.
func Serve(h http.Handler) (address string, stop func(), err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	server := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute, Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go func() { _ = server.Serve(listener) }() // until stop
	return listener.Addr().String(), func() { _ = server.Close() }, nil
}
