package plugin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

// These are the times in which the API server's proxy, and then a port-forward, must show that they reach a pod.
const (
	proxyPatience   = time.Second
	forwardPatience = 4 * time.Second
)

var errNoRoute = errors.New("the API server cannot reach the pod")

// podRoute is the way to the admin port of one pod. Many clouds do not let the API server reach that port, and the route
// then uses a port-forward. It finds that out with a health check, so that no command is sent twice.
type podRoute struct {
	cluster *cluster
	pod     string
	port    string // [https:]POD:NUMBER

	choice  sync.Once
	forward *http.Transport // nil: use the proxy
	problem error           // why there is no port-forward although the proxy has failed
}

func (r *podRoute) proxyURL() string {
	return r.cluster.base.JoinPath("api/v1/namespaces", r.cluster.pools, "pods", r.port, "proxy").String()
}

func (r *podRoute) forwardURL() string {
	if address, isTLS := strings.CutPrefix(r.port, "https:"); isTLS {
		return "https://" + address
	}
	return "http://" + r.port
}

// send is the function send for a path of the admin port. The client is one for the API server. Team is as in enforcer.
func (r *podRoute) send(ctx context.Context, client *http.Client, team bool, method, path string, header http.Header, body any) (*http.Response, error) {
	toProxy := sender(send)
	if team {
		toProxy = r.cluster.sendForTeam
	}
	r.choice.Do(func() { r.choose(ctx, toProxy) })
	if r.forward != nil {
		return send(ctx, &http.Client{Transport: r.forward, Timeout: client.Timeout}, method, r.forwardURL()+path, header, body)
	}
	resp, err := toProxy(ctx, client, method, r.proxyURL()+path, header, body)
	if r.problem != nil && missedThePod(err) {
		number := r.port[strings.LastIndex(r.port, ":")+1:]
		err = fmt.Errorf("%w: if it is running, let the firewall pass TCP port %s from the control plane to the pods, "+
			"or ask for the permission to create pods/portforward in namespace %s\n  proxy: %w\n  port-forward: %s", errNoRoute, number, r.cluster.pools, err, r.problem.Error())
	}
	return resp, err
}

// choose prefers the proxy, which needs fewer permissions. If neither way answers, the proxy may only be slow.
func (r *podRoute) choose(ctx context.Context, toProxy sender) {
	c := r.cluster
	if !missedThePod(checkHealth(ctx, toProxy, c.client, r.proxyURL(), proxyPatience)) {
		return
	}
	forward := tunnelTransport(c.config, c.base.JoinPath("api/v1/namespaces", c.pools, "pods", r.pod, "portforward"))
	r.problem = checkHealth(ctx, send, &http.Client{Transport: forward}, r.forwardURL(), forwardPatience)
	if r.problem == nil {
		r.forward = forward
		c.forwarded.Store(r.port, r)
	}
}

func checkHealth(ctx context.Context, send sender, client *http.Client, url string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	resp, err := send(ctx, client, http.MethodGet, url+"/healthz", http.Header{}, nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	_, err = io.Copy(io.Discard, io.LimitReader(resp.Body, maxAnswer)) // so that the next call can use the connection
	return err
}

// missedThePod reports whether a call got no answer, or only the API server's word that it has none.
func missedThePod(err error) bool {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.apiServer && r.code >= http.StatusInternalServerError
	}
	return err != nil
}
