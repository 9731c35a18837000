// Put, get, watch and lease over gRPC, with classes that protoc generates from etcd's definitions:
// java -cp ... OverGrpc http://127.0.0.1:2379

import com.google.protobuf.ByteString;
import etcdserverpb.Etcdserverpb.LeaseGrantRequest;
import etcdserverpb.Etcdserverpb.PutRequest;
import etcdserverpb.Etcdserverpb.RangeRequest;
import etcdserverpb.Etcdserverpb.WatchCreateRequest;
import etcdserverpb.Etcdserverpb.WatchRequest;
import etcdserverpb.Etcdserverpb.WatchResponse;
import etcdserverpb.KVGrpc;
import etcdserverpb.LeaseGrpc;
import etcdserverpb.WatchGrpc;
import io.grpc.ManagedChannelBuilder;
import io.grpc.stub.StreamObserver;
import java.net.URI;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

public class OverGrpc {
    static final ByteString COLOUR = bytes("color");

    public static void main(String[] arguments) throws Exception {
        var address = URI.create(arguments[0]).getAuthority();
        var channel = ManagedChannelBuilder.forTarget(address).usePlaintext().build();
        var kv = KVGrpc.newBlockingStub(channel).withDeadlineAfter(10, TimeUnit.SECONDS);

        kv.put(PutRequest.newBuilder().setKey(COLOUR).setValue(bytes("blue")).build());
        var found = kv.range(RangeRequest.newBuilder().setKey(COLOUR).build());
        System.out.println("color is " + found.getKvs(0).getValue().toStringUtf8());

        var changes = new Changes();
        var watch = WatchGrpc.newStub(channel).watch(changes);
        var create = WatchCreateRequest.newBuilder().setKey(COLOUR);
        watch.onNext(WatchRequest.newBuilder().setCreateRequest(create).build());
        changes.created.get(10, TimeUnit.SECONDS);
        kv.put(PutRequest.newBuilder().setKey(COLOUR).setValue(bytes("green")).build());
        System.out.println("color became " + changes.first.get(10, TimeUnit.SECONDS));
        watch.onCompleted();

        var lease = LeaseGrpc.newBlockingStub(channel).leaseGrant(LeaseGrantRequest.newBuilder().setTTL(60).build());
        var online = PutRequest.newBuilder().setKey(bytes("online/java over gRPC")).setLease(lease.getID());
        kv.put(online.setValue(bytes("yes")).build());
        System.out.println("online for 60 seconds");
        channel.shutdown();
    }

    static ByteString bytes(String text) {
        return ByteString.copyFromUtf8(text);
    }

    /** Takes the answers of a watch. */
    static class Changes implements StreamObserver<WatchResponse> {
        final CompletableFuture<Void> created = new CompletableFuture<>();
        final CompletableFuture<String> first = new CompletableFuture<>();

        @Override
        public void onNext(WatchResponse answer) {
            if (answer.getCreated()) {
                created.complete(null);
            } else if (answer.getEventsCount() > 0) {
                first.complete(answer.getEvents(0).getKv().getValue().toStringUtf8());
            }
        }

        @Override
        public void onError(Throwable error) {
            created.completeExceptionally(error);
            first.completeExceptionally(error);
        }

        @Override
        public void onCompleted() {
            onError(new IllegalStateException("the watch has ended"));
        }
    }
}
