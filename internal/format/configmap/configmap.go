// Package configmap stores the encoded policy document of a pool in ConfigMaps, and reads it
// again. A small document is in one ConfigMap, the index. A large one is in chunks, and the
// index has their number.
//
// The names of chunks include a hash of the document. So a reader that sees an old index with
// new chunks, or the reverse, gets a complete document or an error, but never a mixture.
// Writers write the chunks first, then the index, and finally delete the chunks of older
// documents.
package configmap

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/sluice-dev/sluice/api/v1alpha1"
)

const (
	// ChunkSize is the highest number of bytes in one ConfigMap. The API server accepts 1 MiB,
	// including metadata. Half of that leaves room for base64 in JSON.
	ChunkSize = 512 << 10

	// MaxChunks is the highest number of chunks. 32 MiB compressed is enough for some hundred
	// thousand policies.
	MaxChunks = 64
)

// Keys of the data of a ConfigMap.
const (
	digestKey   = "digest"   // index: policy.Document.Digest
	sumKey      = "sha256"   // index: hash of the encoded document
	chunksKey   = "chunks"   // index: number of chunks; 0: the index has the document
	documentKey = "document" // index or chunk, binary: the encoded document, or a part of it
)

// IndexName returns the name of a pool's index.
func IndexName(pool string) string { return "sluice-" + pool }

// Selector matches every ConfigMap of a pool: the index, and the chunks of current and older
// documents.
func Selector(pool string) labels.Selector {
	return labels.SelectorFromSet(labels.Set{v1alpha1.LabelPool: pool})
}

// Layout returns the ConfigMaps for an encoded document with the given digest: the index, and
// the chunks. Write the chunks first. A document of up to ChunkSize bytes has no chunks. The
// same arguments always give the same result. It returns an error if the document needs more
// than MaxChunks chunks.
func Layout(pool, namespace string, encoded []byte, digest string) (corev1.ConfigMap, []corev1.ConfigMap, error) {
	if len(encoded) > ChunkSize*MaxChunks {
		return corev1.ConfigMap{}, nil, fmt.Errorf("the document of pool %s has %d bytes, more than %d: move policies to another pool",
			pool, len(encoded), ChunkSize*MaxChunks)
	}
	sum := sumOf(encoded)
	index := newConfigMap(pool, namespace, IndexName(pool))
	index.Data = map[string]string{digestKey: digest, sumKey: sum, chunksKey: "0"}
	if len(encoded) <= ChunkSize {
		index.BinaryData = map[string][]byte{documentKey: encoded}
		return index, nil, nil
	}
	var chunks []corev1.ConfigMap
	for part := range slices.Chunk(encoded, ChunkSize) {
		chunk := newConfigMap(pool, namespace, chunkName(pool, sum, len(chunks)))
		chunk.BinaryData = map[string][]byte{documentKey: part}
		chunks = append(chunks, chunk)
	}
	index.Data[chunksKey] = strconv.Itoa(len(chunks))
	return index, chunks, nil
}

// Assemble returns the encoded document of an index, and its digest. Chunks may be in any order
// and may include those of other documents. The error names a ConfigMap that is missing or
// invalid. Then keep the current document and wait for the next change.
func Assemble(index *corev1.ConfigMap, chunks []corev1.ConfigMap) (encoded []byte, digest string, err error) {
	pool := index.Labels[v1alpha1.LabelPool]
	digest, sum := index.Data[digestKey], index.Data[sumKey]
	if digest == "" || len(sum) != hex.EncodedLen(sha256.Size) {
		return nil, "", fmt.Errorf("configmap %s is not an index: data.%s or data.%s is missing", index.Name, digestKey, sumKey)
	}
	count, err := strconv.ParseUint(index.Data[chunksKey], 10, 16)
	if err != nil || count > MaxChunks {
		return nil, "", fmt.Errorf("configmap %s: data.%s %q is not a number from 0 to %d", index.Name, chunksKey, index.Data[chunksKey], MaxChunks)
	}
	encoded = index.BinaryData[documentKey]
	if count > 0 {
		if encoded, err = join(pool, sum, int(count), chunks); err != nil {
			return nil, "", err
		}
	}
	if sumOf(encoded) != sum {
		return nil, "", fmt.Errorf("configmap %s: the document does not match the hash in data.%s", index.Name, sumKey)
	}
	return encoded, digest, nil
}

// Find returns the index of a pool, and the chunks of its current and older documents. Index is
// nil if the pool has no published document. Find ignores other ConfigMaps, even with the
// pool's label.
func Find(pool string, all []corev1.ConfigMap) (index *corev1.ConfigMap, chunks []corev1.ConfigMap) {
	for i := range all {
		switch {
		case all[i].Labels[v1alpha1.LabelPool] != pool:
		case all[i].Name == IndexName(pool):
			index = &all[i]
		case strings.HasPrefix(all[i].Name, IndexName(pool)+"-"):
			chunks = append(chunks, all[i])
		}
	}
	return index, chunks
}

// Same reports whether a stored ConfigMap has the data and the label of want. It ignores other
// metadata, which other programs may have added.
func Same(want, stored *corev1.ConfigMap) bool {
	return stored.Labels[v1alpha1.LabelPool] == want.Labels[v1alpha1.LabelPool] &&
		maps.Equal(stored.Data, want.Data) &&
		maps.EqualFunc(stored.BinaryData, want.BinaryData, slices.Equal[[]byte])
}

func join(pool, sum string, count int, chunks []corev1.ConfigMap) ([]byte, error) {
	byName := make(map[string]*corev1.ConfigMap, len(chunks))
	for i := range chunks {
		byName[chunks[i].Name] = &chunks[i]
	}
	var encoded []byte
	for i := range count {
		name := chunkName(pool, sum, i)
		chunk, ok := byName[name]
		if !ok {
			return nil, fmt.Errorf("configmap %s of the document of pool %s does not exist yet", name, pool)
		}
		encoded = append(encoded, chunk.BinaryData[documentKey]...)
	}
	return encoded, nil
}

func newConfigMap(pool, namespace, name string) corev1.ConfigMap {
	return corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: map[string]string{v1alpha1.LabelPool: pool}},
	}
}

// chunkName returns the name of a chunk. It depends on the content, so chunks are created and
// deleted, but never changed.
func chunkName(pool, sum string, i int) string {
	return fmt.Sprintf("%s-%s-%d", IndexName(pool), sum[:16], i)
}

func sumOf(encoded []byte) string {
	sum := sha256.Sum256(encoded)
	return hex.EncodeToString(sum[:])
}
