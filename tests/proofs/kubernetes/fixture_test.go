package kubernetes

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	etcdkubernetes "go.etcd.io/etcd/client/v3/kubernetes"
	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	"k8s.io/apiserver/pkg/storage/etcd3"
	"k8s.io/apiserver/pkg/storage/feature"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"
)

const (
	resourcePrefix = "/pods/"
	// valuePrefix is what the transformer puts in front of every stored value.
	valuePrefix = "pinwheel:"
)

var (
	pods      = schema.GroupResource{Resource: "pods"}
	versioner = storage.APIObjectVersioner{}
	// prefixCount numbers the key prefixes on the shared server.
	prefixCount atomic.Int64
)

// setup describes what a test needs. The zero value is a new key prefix on the shared server.
type setup struct {
	// ownServer starts a server for this test alone. A test needs one if it compacts, sets server
	// flags or expects the first revision to be 1.
	ownServer   bool
	serverFlags []string
	// unprefixed is for tests that compare error messages with storage keys. Their pods are deleted
	// afterward, but remain in the shared server's history.
	unprefixed bool
	// json stores pods as JSON instead of protobuf.
	json bool
	// clusterScoped makes the cacher build keys without a namespace.
	clusterScoped bool
	// indexed makes the cacher index pods by node and by namespace.
	indexed bool
}

// fixture is the storage under test: the etcd3 store, or the cacher in front of it.
type fixture struct {
	storage.Interface
	setup

	store       storage.Interface // always the etcd3 store
	keyPrefix   string
	client      *etcdkubernetes.Client
	reads       *storagetesting.KVRecorder
	lists       *storagetesting.KubernetesRecorder
	codec       *faultyCodec
	prefixer    *storagetesting.PrefixTransformer
	transformer *swappableTransformer
	stopCacher  func() // nil without a cacher
}

func newFixture(t *testing.T, s setup) *fixture {
	t.Helper()
	f := &fixture{
		setup:    s,
		codec:    &faultyCodec{Codec: newPodCodec(s.json)},
		prefixer: newPrefixer(),
	}
	f.transformer = newSwappableTransformer(f.prefixer)

	var compactor etcd3.Compactor
	if s.ownServer {
		own, err := startServer(s.serverFlags...)
		must(t, err)
		t.Cleanup(own.stop)
		f.connect(t, own)
		f.keyPrefix = "/registry" // RunTestList expects it
		// With an interval of 0, the compactor only observes compactions.
		observer := etcd3.NewCompactor(f.client.Client, 0, clock.RealClock{}, nil)
		t.Cleanup(observer.Stop)
		compactor = observer
	} else {
		f.connect(t, shared)
		f.keyPrefix = fmt.Sprintf("/test-%d", prefixCount.Add(1))
	}
	if s.unprefixed {
		f.keyPrefix = "/"
		t.Cleanup(func() {
			_, err := f.client.KV.Delete(context.Background(), resourcePrefix, clientv3.WithPrefix())
			must(t, err)
		})
	}

	store, err := etcd3.New(f.client, compactor, f.codec, newPod, newPodList, f.keyPrefix, resourcePrefix, pods,
		f.transformer, etcd3.NewDefaultLeaseManagerConfig(), etcd3.NewDefaultDecoder(f.codec, versioner), versioner)
	must(t, err)
	t.Cleanup(store.Close)
	f.store, f.Interface = store, store

	// Kubernetes silently falls back to other requests if the server lacks one of these features.
	waitFor(t, "Kubernetes to detect support for progress requests", func() bool {
		return feature.DefaultFeatureSupportChecker.Supports(storage.RequestWatchProgress)
	})
	t.Cleanup(func() {
		if !feature.DefaultFeatureSupportChecker.Supports(storage.RangeStream) {
			t.Error("the server rejected RangeStream as unimplemented")
		}
	})
	return f
}

func (f *fixture) connect(t *testing.T, s *server) {
	t.Helper()
	client, err := etcdkubernetes.New(clientv3.Config{
		Endpoints:   []string{s.url},
		DialTimeout: patience,
		Logger:      zap.NewNop(),
	})
	must(t, err)
	t.Cleanup(func() { client.Close() })
	f.lists = storagetesting.NewKubernetesRecorder(client.Kubernetes)
	f.reads = storagetesting.NewKVRecorder(client.KV, f.lists)
	client.Kubernetes, client.KV = f.lists, f.reads
	f.client = client
}

// startCacher puts a new cacher in front of the store and waits until it has synced.
func (f *fixture) startCacher(t *testing.T) {
	t.Helper()
	config := cacher.Config{
		Storage:             f.store,
		Versioner:           versioner,
		GroupResource:       pods,
		ResourcePrefix:      resourcePrefix,
		KeyFunc:             f.podKey,
		GetAttrsFunc:        podAttributes,
		NewFunc:             newPod,
		NewListFunc:         newPodList,
		Codec:               f.codec,
		Clock:               impatientClock{},
		EventsHistoryWindow: cacher.DefaultEventFreshDuration,
	}
	if f.indexed {
		config.IndexerFuncs = storage.IndexerFuncs{
			"spec.nodeName": func(pod runtime.Object) string { return podFields(pod)["spec.nodeName"] },
		}
		config.Indexers = &cache.Indexers{}
		for _, field := range []string{"spec.nodeName", "metadata.namespace"} {
			(*config.Indexers)[storage.FieldIndex(field)] = func(pod any) ([]string, error) {
				return []string{podFields(pod)[field]}, nil
			}
		}
	}
	watchCache, err := cacher.NewCacherFromConfig(config)
	must(t, err)
	delegator := cacher.NewCacheDelegator(watchCache, f.store)
	f.Interface = delegator
	f.stopCacher = sync.OnceFunc(func() {
		delegator.Stop()
		watchCache.Stop()
	})
	t.Cleanup(f.stopCacher)

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, watchCache.Wait(ctx))
}

func (f *fixture) isCached() bool { return f.stopCacher != nil }

// etcdKey converts a storage key to the key on the server.
func (f *fixture) etcdKey(key string) string { return path.Join(f.keyPrefix, key) }

func (f *fixture) podKey(pod runtime.Object) (string, error) {
	if f.clusterScoped {
		return storage.NoNamespaceKeyFunc(resourcePrefix, pod)
	}
	return storage.NamespaceKeyFunc(resourcePrefix, pod)
}

func newPod() runtime.Object     { return new(example.Pod) }
func newPodList() runtime.Object { return new(example.PodList) }

func newPodCodec(json bool) runtime.Codec {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	builder := runtime.NewSchemeBuilder(example.AddToScheme, examplev1.AddToScheme)
	utilruntime.Must(builder.AddToScheme(scheme))
	codecs := serializer.NewCodecFactory(scheme)
	if json {
		return codecs.LegacyCodec(examplev1.SchemeGroupVersion)
	}
	format := protobuf.NewSerializer(scheme, scheme)
	return codecs.CodecForVersions(format, format, examplev1.SchemeGroupVersion, runtime.InternalGroupVersioner)
}

func podFields(object any) fields.Set {
	pod := object.(*example.Pod)
	return fields.Set{
		"metadata.name":      pod.Name,
		"metadata.namespace": pod.Namespace,
		"spec.nodeName":      pod.Spec.NodeName,
	}
}

func podAttributes(pod runtime.Object) (labels.Set, fields.Set, error) {
	return pod.(*example.Pod).Labels, podFields(pod), nil
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func waitFor(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for start := time.Now(); !condition(); time.Sleep(pollInterval) {
		if time.Since(start) > patience {
			t.Fatalf("timed out after %s waiting for %s", patience, what)
		}
	}
}
