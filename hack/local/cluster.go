package main

import (
	"errors"
	"net"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/sluice-dev/sluice/api/v1alpha1"
	"github.com/sluice-dev/sluice/internal/testkit/kubetest"
)

// cluster is an API server without nodes, and a client with all rights.
type cluster struct {
	*kubetest.Cluster
	client client.Client
}

// startCluster starts etcd and the API server and installs the CRDs, the roles
// and the default pool.
func (s *stage) startCluster() (*cluster, error) {
	started, err := kubetest.Start(s.Stage.Stage, kubetest.Options{Root: ".", Assets: s.Options.Assets})
	if err != nil {
		return nil, err
	}
	s.OnClose(started.Close)
	s.Say("API server at %s", started.Config.Host)
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	c := &cluster{Cluster: started}
	if c.client, err = client.New(c.Config, client.Options{Scheme: scheme}); err != nil {
		return nil, err
	}
	return c, c.ApplyPool()
}

// stopAPIServer stops the API server, and returns when the port is closed.
func (s *stage) stopAPIServer(c *cluster) error {
	stopErr := c.ControlPlane.APIServer.Stop()
	return s.Eventually("the API server to stop", func() error {
		conn, err := net.DialTimeout("tcp", c.ControlPlane.APIServer.HostPort(), time.Second)
		if err != nil {
			return nil // the port is closed
		}
		return errors.Join(stopErr, conn.Close(), errors.New("the port is still open"))
	})
}
