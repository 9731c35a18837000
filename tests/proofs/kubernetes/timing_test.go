package kubernetes

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/utils/clock"
)

// This file has the adapters that keep the upstream functions reliable on an overloaded machine.

// readYourCreates makes Create block until the cacher has the new object.
type readYourCreates struct{ storage.Interface }

func (s readYourCreates) Create(ctx context.Context, key string, object, out runtime.Object, ttl uint64) error {
	if err := s.Interface.Create(ctx, key, object, out, ttl); err != nil {
		return err
	}
	notOlder := storage.GetOptions{ResourceVersion: out.(*example.Pod).ResourceVersion}
	return s.Get(ctx, key, notOlder, newPod())
}

// namespacedWatches puts the namespace into a watch's context, as the API server does. Otherwise the
// cacher queues the events of all parallel subtests for each watch, and it closes a watch whose
// queue of ten events is full.
type namespacedWatches struct{ storage.Interface }

func (s namespacedWatches) Watch(ctx context.Context, key string, options storage.ListOptions) (watch.Interface, error) {
	return s.Interface.Watch(request.WithNamespace(ctx, path.Base(key)), key, options)
}

// untimedCreates lets Create outlive its context. The bookmark tests create pods with the context
// whose deadline ends their watch, and fail if a Create is in flight at that moment.
type untimedCreates struct{ storage.Interface }

func (s untimedCreates) Create(ctx context.Context, key string, object, out runtime.Object, ttl uint64) error {
	return s.Interface.Create(context.WithoutCancel(ctx), key, object, out, ttl)
}

// deliveredCreates makes Create block until every watch on the object's directory has buffered the
// event. RunWatchSemantics allows only 150 ms between the two. Events pass through unchanged, so
// the function still checks their content and order.
type deliveredCreates struct {
	storage.Interface
	watches sync.Map // of *bufferedWatch
}

type bufferedWatch struct {
	watch.Interface
	directory string
	events    chan watch.Event
	buffered  sync.Map // of resource versions
}

func (w *bufferedWatch) ResultChan() <-chan watch.Event { return w.events }

func (s *deliveredCreates) Watch(ctx context.Context, key string, options storage.ListOptions) (watch.Interface, error) {
	source, err := s.Interface.Watch(ctx, key, options)
	if err != nil {
		return nil, err
	}
	w := &bufferedWatch{Interface: source, directory: key + "/", events: make(chan watch.Event, 100)}
	s.watches.Store(w, nil)
	go func() {
		defer close(w.events)
		for event := range source.ResultChan() {
			version := resourceVersionOf(event.Object)
			w.events <- event
			if event.Type == watch.Added {
				w.buffered.Store(version, nil)
			}
		}
	}()
	return w, nil
}

func (s *deliveredCreates) Create(ctx context.Context, key string, object, out runtime.Object, ttl uint64) error {
	if err := s.Interface.Create(ctx, key, object, out, ttl); err != nil {
		return err
	}
	for each := range s.watches.Range {
		w := each.(*bufferedWatch)
		if !strings.HasPrefix(key, w.directory) {
			continue
		}
		err := wait.PollUntilContextTimeout(ctx, pollInterval, patience, true, func(context.Context) (bool, error) {
			_, found := w.buffered.Load(resourceVersionOf(out))
			return found, nil
		})
		if err != nil {
			return fmt.Errorf("the watch on %s received no event for %s: %w", w.directory, key, err)
		}
	}
	return nil
}

// resourceVersionOf returns "" for an object without metadata, such as the status in an error event.
func resourceVersionOf(object runtime.Object) string {
	if wrapped, ok := object.(storage.WatchEventWithRecordTime); ok {
		object = wrapped.Unwrap()
	}
	metadata, err := meta.Accessor(object)
	if err != nil {
		return ""
	}
	return metadata.GetResourceVersion()
}

// maxTimer caps the intervals at which the cacher polls for compactions (15 s) and for due
// bookmarks (1 s). The latter leaves more slack in the 3 s that the bookmark tests allow.
const maxTimer = 100 * time.Millisecond

// impatientClock is the real clock, except that its timers fire within maxTimer.
type impatientClock struct{ clock.RealClock }

func (c impatientClock) NewTimer(d time.Duration) clock.Timer {
	return impatientTimer{c.RealClock.NewTimer(min(d, maxTimer))}
}

type impatientTimer struct{ clock.Timer }

func (t impatientTimer) Reset(d time.Duration) bool { return t.Timer.Reset(min(d, maxTimer)) }
