import io.etcd.jetcd.*;
import io.etcd.jetcd.op.*;
import io.etcd.jetcd.options.*;
import java.util.concurrent.*;

public class Main {
    static ByteSequence bytes(String text) {
        return ByteSequence.from(text.getBytes());
    }

    static boolean swap(KV kv, String value) throws Exception {
        return kv.txn().If(new Cmp(bytes("java/a"), Cmp.Op.EQUAL, CmpTarget.value(bytes("1"))))
            .Then(Op.put(bytes("java/a"), bytes(value), PutOption.DEFAULT)).commit().get()
            .isSucceeded();
    }

    public static void main(String[] arguments) throws Exception {
        Client client = Client.builder().endpoints(arguments).build();
        KV kv = client.getKVClient();
        long first = kv.put(bytes("java/a"), bytes("1")).get().getHeader().getRevision();
        System.out.println("swapped " + swap(kv, "2") + " " + swap(kv, "3"));
        long lease = client.getLeaseClient().grant(2).get().getID();
        kv.put(bytes("java/b"), bytes("4"), PutOption.builder().withLeaseId(lease).build()).get();
        System.out.print("listed");
        kv.get(bytes("java/"), GetOption.builder().isPrefix(true).build()).get().getKvs()
            .forEach(pair -> System.out.print(" " + pair.getValue()));
        var values = new LinkedBlockingQueue<ByteSequence>();
        client.getWatchClient().watch(
            bytes("java/"), WatchOption.builder().isPrefix(true).withRevision(first).build(),
            response -> response.getEvents().forEach(e -> values.add(e.getKeyValue().getValue())));
        System.out.print("\nwatched");
        for (int i = 0; i < 4; i++) {
            ByteSequence value = values.take();
            System.out.print(" " + (value.isEmpty() ? "gone" : value));
        }
        System.out.println();
        System.exit(0);
    }
}
