package plugin

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"
)

// This file reaches a port of a pod as kubectl port-forward does, but opens no port on this machine. Such a tunnel leads
// through the kubelet, so it works where a firewall keeps the API server from the pods.

// tunnelIdleTime is how long an unused tunnel stays open.
const tunnelIdleTime = 30 * time.Second

// tunnelTransport returns a transport for all ports of one pod. Subresource is the URL of the pod's portforward at the API server.
// The credentials of config go only there.
func tunnelTransport(config *rest.Config, subresource *url.URL) *http.Transport {
	return &http.Transport{
		IdleConnTimeout: tunnelIdleTime,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // the API server vouches for the pod, as with its proxy
		DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
			_, port, err := net.SplitHostPort(address)
			if err != nil {
				return nil, err
			}
			return dialTunnel(config, subresource, port)
		},
	}
}

func dialTunnel(config *rest.Config, subresource *url.URL, port string) (net.Conn, error) {
	session, err := openSession(config, subresource)
	if err != nil {
		return nil, err
	}
	data, err := openStreams(session, port)
	if err != nil {
		return nil, errors.Join(err, session.Close())
	}
	near, far := net.Pipe()
	go func() {
		_, _ = io.Copy(far, data) // the caller sees an incomplete answer
		_ = far.Close()
	}()
	go func() {
		_, _ = io.Copy(data, far)
		_ = session.Close()
	}()
	return near, nil
}

// openSession tries a WebSocket first, because many proxies in front of API servers do not pass SPDY.
func openSession(config *rest.Config, subresource *url.URL) (httpstream.Connection, error) {
	webSocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(subresource, config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(config)
	if err != nil {
		return nil, err
	}
	plain := spdy.NewDialerForStreaming(upgrader, &http.Client{Transport: transport}, http.MethodPost, subresource)
	always := func(error) bool { return true }
	session, _, err := portforward.NewFallbackDialerForStreaming(webSocket, plain, always).Dial(portforward.PortForwardProtocolV1Name)
	return session, err
}

// openStreams opens the two streams that the kubelet expects for a connection, and returns the one for data.
func openStreams(session httpstream.Connection, port string) (httpstream.Stream, error) {
	open := func(kind string) (httpstream.Stream, error) {
		header := http.Header{}
		header.Set(corev1.StreamType, kind)
		header.Set(corev1.PortHeader, port)
		header.Set(corev1.PortForwardRequestIDHeader, "0")
		return session.CreateStream(header)
	}
	failures, err := open(corev1.StreamTypeError)
	if err != nil {
		return nil, err
	}
	go func() { _, _ = io.Copy(io.Discard, failures) }() // after a failure, the kubelet also ends the data
	return open(corev1.StreamTypeData)
}
