// Package secrettest keeps the checkpoints of a simulated pool in memory.
package secrettest

import (
	"context"
	"strconv"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

// Secrets stand for those of an API server. Calls may overlap, but the fields have no lock. Make them with New.
type Secrets struct {
	ByName map[string]*corev1.Secret

	// Fail is returned by all calls unless it is nil.
	Fail error

	// Reads, Writes and Bytes count what the calls have read and written.
	Reads, Writes, Bytes int

	mu *sync.Mutex // a pointer, so that tests can copy the counts
}

// New returns the empty Secrets of a pool.
func New(pool string) *Secrets {
	s := &Secrets{ByName: map[string]*corev1.Secret{}, mu: new(sync.Mutex)}
	for number := range v1alpha1.UsageSecrets {
		secret := &corev1.Secret{}
		secret.Name = v1alpha1.UsageSecret(pool, number)
		s.ByName[secret.Name] = secret
	}
	return s
}

// Get returns a Secret.
func (s *Secrets) Get(_ context.Context, name string) (*corev1.Secret, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Reads++
	switch {
	case s.Fail != nil:
		return nil, s.Fail
	case s.ByName[name] == nil:
		return nil, apierrors.NewNotFound(corev1.Resource("secrets"), name)
	}
	return s.ByName[name].DeepCopy(), nil
}

// Update replaces a Secret, unless it has changed since Get.
func (s *Secrets) Update(_ context.Context, secret *corev1.Secret) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.Fail != nil:
		return s.Fail
	case s.ByName[secret.Name].ResourceVersion != secret.ResourceVersion:
		return apierrors.NewConflict(corev1.Resource("secrets"), secret.Name, nil)
	}
	s.Writes++
	for _, value := range secret.Data {
		s.Bytes += len(value)
	}
	secret = secret.DeepCopy()
	secret.ResourceVersion = strconv.Itoa(s.Writes)
	s.ByName[secret.Name] = secret
	return nil
}

// Copies stand for the journal of an enforcer.
type Copies map[string][]byte

// Save keeps a file.
func (c Copies) Save(name string, file []byte) { c[name] = file }

// Load returns a file, or nil.
func (c Copies) Load(name string) ([]byte, error) { return c[name], nil }
