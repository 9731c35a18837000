// Package kubernetes runs the exported storage tests of k8s.io/apiserver against an etcd-compatible
// server, on Linux:
//
//	STORAGE_TEST_SERVER=/path/to/etcd-pinwheel-server go test -parallel=64 -v
//
// If a test fails, run it against etcd too. A failure on both servers points to this harness.
//
// Every Run function of k8s.io/apiserver/pkg/storage/testing is called, except for RunBenchmark*,
// which measure speed. The functions that run on only one layer are listed, with the reason, in
// storeOnly and cacherOnly below.
//
// The tests run one at a time because feature gates are global and several upstream functions
// expect that no other client advances the revision.
package kubernetes

import (
	"context"
	"fmt"
	"testing"

	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	upstream "k8s.io/apiserver/pkg/storage/testing"
	utilfeature "k8s.io/apiserver/pkg/util/feature"
	"k8s.io/component-base/featuregate"
	featuregatetesting "k8s.io/component-base/featuregate/testing"
)

// TestStore runs the upstream functions on the etcd3 store.
func TestStore(t *testing.T) {
	s := suite{t: t}
	s.group("Writes", suite.writes)
	s.group("Reads", suite.reads)
	s.group("Watches", suite.watches)
	s.group("Only", suite.storeOnly)
}

// TestCacher runs the upstream functions on the watch cache in front of the etcd3 store.
func TestCacher(t *testing.T) {
	s := suite{t: t, cached: true}
	s.group("Writes", suite.writes)
	s.group("Reads", suite.reads)
	s.group("Watches", suite.watches)
	s.group("Only", suite.cacherOnly)
}

func (s suite) writes() {
	s.run("Create", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestCreate(ctx, t, f, f.checkStoredPod)
	})
	s.plain("CreateWithTTL", upstream.RunTestCreateWithTTL)
	s.plain("CreateWithKeyExist", upstream.RunTestCreateWithKeyExist)
	s.plain("KeySchema", upstream.RunTestKeySchema)
	s.plain("GuaranteedUpdateWithTTL", upstream.RunTestGuaranteedUpdateWithTTL)
	s.plain("GuaranteedUpdateWithConflict", upstream.RunTestGuaranteedUpdateWithConflict)
	s.plain("GuaranteedUpdateWithSuggestionAndConflict", upstream.RunTestGuaranteedUpdateWithSuggestionAndConflict)
	s.plain("UnconditionalDelete", upstream.RunTestUnconditionalDelete)
	s.plain("ConditionalDelete", upstream.RunTestConditionalDelete)
	s.plain("DeleteWithConflict", upstream.RunTestDeleteWithConflict)
	s.plain("DeleteWithSuggestion", upstream.RunTestDeleteWithSuggestion)
	s.plain("DeleteWithSuggestionAndConflict", upstream.RunTestDeleteWithSuggestionAndConflict)
	s.plain("DeleteWithSuggestionOfDeletedObject", upstream.RunTestDeleteWithSuggestionOfDeletedObject)
	s.plain("ValidateDeletionWithSuggestion", upstream.RunTestValidateDeletionWithSuggestion)
	s.plain("ValidateDeletionWithOnlySuggestionValid", upstream.RunTestValidateDeletionWithOnlySuggestionValid)
	s.plain("PreconditionalDeleteWithSuggestion", upstream.RunTestPreconditionalDeleteWithSuggestion)
	s.plain("PreconditionalDeleteWithOnlySuggestionPass", upstream.RunTestPreconditionalDeleteWithOnlySuggestionPass)

	s.gate(features.AllowUnsafeMalformedObjectDeletion, true, func(s suite) {
		s.run("DeleteExpectedTransformError", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, f, f.failTransforms)
		})
		s.run("DeleteExpectedDecodeError", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, f, f.codec.broken.Store)
		})
		s.run("DeleteWithConflictAndMissingError", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError(ctx, t, f, f.failTransforms)
		})
		s.run("DeleteWithSuggestionAndMissingError", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError(ctx, t, f)
		})
	})
}

func (s suite) reads() {
	s.plain("Get", upstream.RunTestGet)
	s.plain("GetListRecursivePrefix", upstream.RunTestGetListRecursivePrefix)
	s.plain("ListPaging", upstream.RunTestListPaging)
	s.with(setup{indexed: true}).plain("NamespaceScopedList", upstream.RunTestNamespaceScopedList)
	s.run("GetListNonRecursive", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestGetListNonRecursive(ctx, t, f.bumpRevision, f)
	})
	s.run("ListContinuation", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListContinuation(ctx, t, f, f.checkListCost)
	})
	s.run("ListContinuationWithFilter", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListContinuationWithFilter(ctx, t, f, f.checkListCost)
	})
	s.run("ListPaginationRareObject", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListPaginationRareObject(ctx, t, f, f.checkListCost)
	})
	s.with(setup{ownServer: true}).run("CompactRevision", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestCompactRevision(ctx, t, f, f.bumpRevision, f.compact)
	})

	// Each layer has one feature that changes which requests a list sends to the server.
	listFeature := features.EtcdRangeStream
	if s.cached {
		listFeature = features.ListFromCacheSnapshot
	}
	for _, enabled := range []bool{false, true} {
		s.gate(listFeature, enabled, func(s suite) {
			s.with(setup{ownServer: true}).run("List", func(ctx context.Context, t *testing.T, f *fixture) {
				upstream.RunTestList(ctx, t, f, f.compact, s.cached, f.lists)
			})
			s.run("ConsistentList", func(ctx context.Context, t *testing.T, f *fixture) {
				upstream.RunTestConsistentList(ctx, t, f, f.bumpRevision, s.cached, true, s.cached && enabled)
			})
		})
		s.gate(features.SizeBasedListCostEstimate, enabled, func(s suite) {
			s.run("Stats", func(ctx context.Context, t *testing.T, f *fixture) {
				if enabled && !s.cached { // the cacher enables the estimate itself
					must(t, f.EnableResourceSizeEstimation(f.podKeys))
				}
				upstream.RunTestStats(ctx, t, f, f.codec, f.transformer, enabled)
			})
		})
	}
}

func (s suite) watches() {
	s.plain("Watch", upstream.RunTestWatch)
	s.plain("WatchFromNonZero", upstream.RunTestWatchFromNonZero)
	s.plain("DeleteTriggerWatch", upstream.RunTestDeleteTriggerWatch)
	s.plain("DelayedWatchDelivery", upstream.RunTestDelayedWatchDelivery)
	s.plain("WatcherTimeout", upstream.RunTestWatcherTimeout)
	s.plain("WatchDeleteEventObjectHaveLatestRV", upstream.RunTestWatchDeleteEventObjectHaveLatestRV)
	s.plain("WatchInitializationSignal", upstream.RunTestWatchInitializationSignal)
	s.plain("SendInitialEventsBackwardCompatibility", upstream.RunSendInitialEventsBackwardCompatibility)
	s.with(setup{indexed: true}).plain("NamespaceScopedWatch", upstream.RunTestNamespaceScopedWatch)
	s.with(setup{indexed: true, clusterScoped: true}).plain("ClusterScopedWatch", upstream.RunTestClusterScopedWatch)
	s.with(setup{ownServer: true}).run("WatchFromZero", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchFromZero(ctx, t, f, f.compactEvents)
	})

	for _, enabled := range []bool{false, true} {
		s.gate(features.EtcdRangeStream, enabled, func(s suite) {
			// The function watches from revision 1, so the cacher has to start at that revision.
			s.with(setup{ownServer: s.cached}).run("WatchSemantics", func(ctx context.Context, t *testing.T, f *fixture) {
				upstream.RunWatchSemantics(ctx, t, &deliveredCreates{Interface: namespacedWatches{readYourCreates{f}}})
			})
			s.run("WatchSemanticInitialEventsExtended", func(ctx context.Context, t *testing.T, f *fixture) {
				upstream.RunWatchSemanticInitialEventsExtended(ctx, t, readYourCreates{f})
			})
			s.run("WatchListMatchSingle", func(ctx context.Context, t *testing.T, f *fixture) {
				upstream.RunWatchListMatchSingle(ctx, t, readYourCreates{f})
			})
		})
	}
}

// storeOnly runs the functions that Kubernetes does not run on the cacher either.
func (s suite) storeOnly() {
	// These replace the transformer and expect the next read to use it. The cacher holds objects
	// that are already decoded.
	s.run("GuaranteedUpdate", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestGuaranteedUpdate(ctx, t, f, f.checkStoredPod)
	})
	s.with(setup{json: true}).run("GuaranteedUpdateChecksStoredData", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestGuaranteedUpdateChecksStoredData(ctx, t, f)
	})
	s.run("TransformationFailure", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestTransformationFailure(ctx, t, f)
	})
	s.run("ListResourceVersionMatch", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListResourceVersionMatch(ctx, t, f)
	})
	s.run("WatchError", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchError(ctx, t, f)
	})
	s.run("WatchErrorIsBlockingFurtherEvents", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunWatchErrorIsBlockingFurtherEvents(ctx, t, f)
	})
	s.gate(features.AllowUnsafeMalformedObjectDeletion, false, func(s suite) {
		s.with(setup{unprefixed: true}).run("GetListWithoutErrorAggregation", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestGetListWithoutErrorAggregation(ctx, t, f, corruptObjectError(ctx))
		})
	})
	s.gate(features.AllowUnsafeMalformedObjectDeletion, true, func(s suite) {
		s.run("WatchWithUnsafeDelete", func(ctx context.Context, t *testing.T, f *fixture) {
			upstream.RunTestWatchWithUnsafeDelete(ctx, t, f, corruptObjectError(ctx))
		})
		s.with(setup{unprefixed: true}).run("GetListWithErrorAggregation", func(ctx context.Context, t *testing.T, f *fixture) {
			f.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(f.store, pods)
			upstream.RunTestGetListWithErrorAggregation(ctx, t, f, corruptObjectError(ctx))
		})
	})

	// These check how the store handles a canceled context, a compacted page and the server's
	// periodic progress notifications. The cacher would respond from memory instead.
	s.plain("WatchContextCancel", upstream.RunTestWatchContextCancel)
	s.with(setup{ownServer: true}).run("ListInconsistentContinuation", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestListInconsistentContinuation(ctx, t, f, f.compact)
	})
	notifying := s.with(setup{ownServer: true, serverFlags: []string{"--watch-progress-notify-interval=1s"}})
	notifying.run("ProgressNotify", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunOptionalTestProgressNotify(ctx, t, f, f.bumpRevision)
	})
	notifying.run("WatchDispatchesNoBookmarks", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchDispatchBookmarkEvents(ctx, t, untimedCreates{f}, false)
	})
}

// cacherOnly runs the functions that expect periodic bookmarks, which only the cacher sends.
func (s suite) cacherOnly() {
	s.run("WatchBookmarksWithCorrectResourceVersion", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestOptionalWatchBookmarksWithCorrectResourceVersion(ctx, t, untimedCreates{readYourCreates{f}})
	})
	s.run("WatchDispatchBookmarkEvents", func(ctx context.Context, t *testing.T, f *fixture) {
		upstream.RunTestWatchDispatchBookmarkEvents(ctx, t, untimedCreates{f}, true)
	})
}

// suite runs subtests of t, each with a new fixture.
type suite struct {
	t      *testing.T
	cached bool
	setup  setup
}

func (s suite) with(needs setup) suite {
	s.setup = needs
	return s
}

func (s suite) run(name string, test func(context.Context, *testing.T, *fixture)) {
	s.t.Run(name, func(t *testing.T) {
		f := newFixture(t, s.setup)
		if s.cached {
			f.startCacher(t)
		}
		test(t.Context(), t, f)
	})
}

// plain runs an upstream function that needs no adapter.
func (s suite) plain(name string, test func(context.Context, *testing.T, storage.Interface)) {
	s.run(name, func(ctx context.Context, t *testing.T, f *fixture) { test(ctx, t, f) })
}

func (s suite) group(name string, tests func(suite)) {
	s.t.Run(name, func(t *testing.T) {
		s.t = t
		tests(s)
	})
}

// gate runs a group of tests with a feature gate set.
func (s suite) gate(feature featuregate.Feature, enabled bool, tests func(suite)) {
	s.group(fmt.Sprintf("%s=%t", feature, enabled), func(s suite) {
		featuregatetesting.SetFeatureGateDuringTest(s.t, utilfeature.DefaultFeatureGate, feature, enabled)
		tests(s)
	})
}
