package kubernetes

import (
	"bytes"
	"context"
	"errors"
	"math/bits"
	"strconv"
	"sync/atomic"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/storage/value"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
)

// This file has the callbacks and hooks that the upstream functions take as arguments.

var errInjected = errors.New("injected fault")

// checkStoredPod is a KeyValidation. The server must hold a pod without its derived metadata.
func (f *fixture) checkStoredPod(ctx context.Context, t *testing.T, key string) {
	response, err := f.client.KV.Get(ctx, f.etcdKey(key))
	must(t, err)
	if len(response.Kvs) != 1 {
		t.Fatalf("%s is not on the server", key)
	}
	encoded, found := bytes.CutPrefix(response.Kvs[0].Value, []byte(valuePrefix))
	if !found {
		t.Fatalf("the value of %s must start with %q; got %q", key, valuePrefix, encoded)
	}
	var pod example.Pod
	must(t, runtime.DecodeInto(f.codec, encoded, &pod))
	if pod.ResourceVersion != "" || pod.SelfLink != "" {
		t.Errorf("%s was stored with derived metadata: %+v", key, pod.ObjectMeta)
	}
}

// checkListCost is a CallsValidation. It checks the number of objects and requests of a list.
func (f *fixture) checkListCost(t *testing.T, pageSize, objects uint64) {
	if f.isCached() {
		return // the cacher reads in the background, so the counts are not deterministic
	}
	if got := f.prefixer.GetReadsAndReset(); got != objects {
		t.Errorf("the list must decode %d objects; got %d", objects, got)
	}
	// The store doubles the limit after each page, so n requests cover pageSize * (2^n - 1) objects.
	want := uint64(1)
	if pageSize > 0 {
		want = uint64(bits.Len64((objects + pageSize - 1) / pageSize))
	}
	if got := f.reads.GetReadsAndReset() + f.reads.GetStreamReadsAndReset(); got != want {
		t.Errorf("the list must take %d requests; got %d", want, got)
	}
}

// bumpRevision is an IncreaseRVFunc. It writes a key that is not a pod.
func (f *fixture) bumpRevision(ctx context.Context, t *testing.T) int64 {
	response, err := f.client.KV.Put(ctx, f.etcdKey("unrelated"), "")
	must(t, err)
	return response.Header.Revision
}

// compact is a Compaction. It compacts as kube-apiserver does, at most once per server.
func (f *fixture) compact(ctx context.Context, t *testing.T, resourceVersion string) {
	if !f.ownServer {
		t.Fatal("a test that compacts must set ownServer")
	}
	revision, err := strconv.ParseInt(resourceVersion, 10, 64)
	must(t, err)
	_, _, compacted, err := etcd3.Compact(ctx, f.client.Client, 0, revision)
	must(t, err)
	if compacted != revision {
		t.Fatalf("the compacted revision must be %d; got %d", revision, compacted)
	}
	// The storage tracks compactions only with this feature.
	if utilfeature.DefaultFeatureGate.Enabled(features.ListFromCacheSnapshot) {
		waitFor(t, "the storage to observe the compaction", func() bool {
			return f.CompactRevision() == revision
		})
	}
}

// compactEvents is a Compaction that also discards the cacher's event history. No exported API
// does that, so it replaces the cacher, like a restart of kube-apiserver.
func (f *fixture) compactEvents(ctx context.Context, t *testing.T, resourceVersion string) {
	f.compact(ctx, t, resourceVersion)
	if f.isCached() {
		f.stopCacher()
		etcd3.TestOnlyResetResourceSizeEstimator(f.store)
		f.startCacher(t)
	}
}

// podKeys is a storage.KeysFunc for size estimation without a cacher.
func (f *fixture) podKeys(ctx context.Context) ([]string, error) {
	response, err := f.client.KV.Get(ctx, f.etcdKey(resourcePrefix)+"/",
		clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, kv := range response.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return keys, nil
}

// UpdateTransformer implements InterfaceWithTransformerOverride.
func (f *fixture) UpdateTransformer(modify storagetesting.TransformerModifier) func() {
	return f.transformer.swap(modify(f.transformer.get()))
}

// UpdatePrefixTransformer implements InterfaceWithPrefixTransformer. The modifier mutates its
// argument, so it gets a new transformer.
func (f *fixture) UpdatePrefixTransformer(modify storagetesting.PrefixTransformerModifier) func() {
	return f.transformer.swap(modify(newPrefixer()))
}

// failTransforms turns transformation errors for all stored values on or off.
func (f *fixture) failTransforms(fail bool) {
	if fail {
		f.transformer.swap(unreadable{f.prefixer})
	} else {
		f.transformer.swap(f.prefixer)
	}
}

// corruptObjectError returns the unexported error type by which the store recognizes corruption.
func corruptObjectError(ctx context.Context) error {
	transformer := etcd3.WithCorruptObjErrorHandlingTransformer(unreadable{})
	_, _, err := transformer.TransformFromStorage(ctx, nil, nil)
	return err
}

func newPrefixer() *storagetesting.PrefixTransformer {
	return storagetesting.NewPrefixTransformer([]byte(valuePrefix), false)
}

// swappableTransformer lets a test replace the transformer of a running store.
type swappableTransformer struct {
	current atomic.Pointer[value.Transformer]
}

func newSwappableTransformer(initial value.Transformer) *swappableTransformer {
	s := new(swappableTransformer)
	s.swap(initial)
	return s
}

func (s *swappableTransformer) get() value.Transformer { return *s.current.Load() }

func (s *swappableTransformer) swap(next value.Transformer) (undo func()) {
	previous := s.current.Swap(&next)
	return func() { s.current.Store(previous) }
}

func (s *swappableTransformer) TransformFromStorage(ctx context.Context, data []byte, c value.Context) ([]byte, bool, error) {
	return s.get().TransformFromStorage(ctx, data, c)
}

func (s *swappableTransformer) TransformToStorage(ctx context.Context, data []byte, c value.Context) ([]byte, error) {
	return s.get().TransformToStorage(ctx, data, c)
}

// unreadable is a transformer that can write but not read.
type unreadable struct{ value.Transformer }

func (unreadable) TransformFromStorage(context.Context, []byte, value.Context) ([]byte, bool, error) {
	return nil, false, errInjected
}

// faultyCodec fails to decode while broken is set.
type faultyCodec struct {
	runtime.Codec
	broken atomic.Bool
}

func (c *faultyCodec) Decode(data []byte, kind *schema.GroupVersionKind, into runtime.Object) (runtime.Object, *schema.GroupVersionKind, error) {
	if c.broken.Load() {
		return nil, nil, errInjected
	}
	return c.Codec.Decode(data, kind, into)
}
