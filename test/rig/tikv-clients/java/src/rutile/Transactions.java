package rutile;

import static rutile.Data.bytes;
import static rutile.Data.key;
import static rutile.Data.keys;
import static rutile.Data.map;
import static rutile.Data.pairs;
import static rutile.Rules.expect;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.stream.Stream;
import org.tikv.common.BytePairWrapper;
import org.tikv.common.ByteWrapper;
import org.tikv.common.TiSession;
import org.tikv.common.exception.TiBatchWriteException;
import org.tikv.common.util.BackOffer;
import org.tikv.common.util.ConcreteBackOffer;
import org.tikv.shade.com.google.protobuf.ByteString;
import org.tikv.txn.KVClient;
import org.tikv.txn.TwoPhaseCommitter;

/**
 * The rules of transactions. The client has no object for one: a reader names a timestamp, and a
 * writer goes through the phases of its commit by itself.
 */
final class Transactions {
  private static final int LOCK_MS = 3_000;

  private final TiSession session;
  private final KVClient reader;

  private Transactions(TiSession session) {
    this.session = session;
    this.reader = session.createKVClient();
  }

  static boolean check(TiSession session) {
    return new Rules<Transactions>()
        .add("a region is split at a key of the client's", Transactions::split)
        .add("a scan without an end has the keys of the last region", Transactions::lastRegion)
        .add("a commit across regions is read from its timestamp on", Transactions::commit)
        .add(
            "every snapshot reads what was committed up to its timestamp, deletions too",
            Transactions::snapshots)
        .add("a transaction of thousands of keys is committed whole", Transactions::manyKeys)
        .add(
            "a key that was written after the transaction began is refused", Transactions::conflict)
        .add(
            "a transaction whose client died before the commit is rolled back by others",
            Transactions::abandonedEarly)
        .add(
            "one whose client died after the primary's commit is committed by readers",
            Transactions::abandonedLate)
        .check(new Transactions(session));
  }

  private void split() {
    session.splitRegionAndScatter(List.of(key("m").toByteArray()));
    session.getRegionManager().invalidateAll();
    expect(session.getRegionManager().getRegionByKey(key("z")).getStartKey(), key("m"));
  }

  private void commit() throws Exception {
    var written = across("commit", 200);
    long before = now();
    write(written);
    long after = now();
    expect(batchGet(written, before), Map.of());
    expect(batchGet(written, after), written);
    var names = List.copyOf(written.keySet());
    for (var name : List.of(names.get(0), names.get(399))) {
      expect(reader.get(name, before), ByteString.EMPTY);
      expect(reader.get(name, after), written.get(name));
    }
    expect(keys(reader.scan(names.get(0), names.get(200), before)), List.of());
    expect(keys(reader.scan(names.get(100), names.get(300), after)), names.subList(100, 300));
  }

  private void snapshots() throws Exception {
    // An empty value is this client's way to delete, and to say that there is none.
    var history = List.of("", "first", "long ".repeat(1000), "", "again", "");
    var moments = new ArrayList<Long>();
    for (String value : history) {
      var version = pairs("versions", 1);
      version.replaceAll((key, none) -> bytes(value));
      write(version);
      moments.add(now());
    }
    for (int i = 0; i < history.size(); i++) {
      expect(reader.get(key("versions/00000"), moments.get(i)), bytes(history.get(i)));
    }
  }

  private void manyKeys() throws Exception {
    write(across("many", 2000));
    for (String side : List.of("a", "z")) {
      var got = reader.scan(key(side + "/many/"), key(side + "/many0"), now());
      expect(map(got), pairs(side + "/many", 2000));
    }
  }

  private void lastRegion() throws Exception {
    var written = pairs("zz/last", 5);
    write(written);
    expect(map(reader.scan(written.firstKey(), now())), written);
  }

  private void conflict() throws Exception {
    var written = pairs("conflict", 1);
    long early = now();
    write(written);
    try {
      // The client goes on trying for as long as it may.
      prewrite(early, written, 500);
    } catch (TiBatchWriteException refused) {
      Throwable cause = refused;
      while (cause.getCause() != null) cause = cause.getCause();
      expect(cause.getMessage().contains("conflict_ts"), true);
      return;
    }
    throw new AssertionError("it was locked");
  }

  private void abandonedEarly() throws Exception {
    var written = across("early", 4);
    prewrite(now(), written, Main.PATIENCE_MS);
    expect(batchGet(written, now()), Map.of());
    write(written);
    expect(batchGet(written, now()), written);
  }

  private void abandonedLate() throws Exception {
    var written = across("late", 20);
    var committer = prewrite(now(), written, Main.PATIENCE_MS);
    committer.commitPrimaryKey(patience(), written.firstKey().toByteArray(), now());
    long after = now();
    expect(reader.get(written.lastKey(), after), written.get(written.lastKey()));
    expect(map(reader.scan(key("a/late/"), key("a/late0"), after)), pairs("a/late", 20));
    expect(batchGet(written, after), written);
  }

  private void write(SortedMap<ByteString, ByteString> pairs) throws Exception {
    var committer = prewrite(now(), pairs, Main.PATIENCE_MS);
    long at = now();
    committer.commitPrimaryKey(patience(), pairs.firstKey().toByteArray(), at);
    var rest = secondaries(pairs).map(pair -> new ByteWrapper(pair.getKey().toByteArray()));
    committer.commitSecondaryKeys(rest.iterator(), at, Main.PATIENCE_MS);
    committer.close();
  }

  /** Locks the keys of a transaction, the first of them as its primary. */
  private TwoPhaseCommitter prewrite(
      long start, SortedMap<ByteString, ByteString> pairs, int patienceMs) throws Exception {
    var committer = new TwoPhaseCommitter(session, start, LOCK_MS);
    byte[] primary = pairs.firstKey().toByteArray();
    byte[] value = pairs.get(pairs.firstKey()).toByteArray();
    committer.prewritePrimaryKey(ConcreteBackOffer.newCustomBackOff(patienceMs), primary, value);
    var rest = secondaries(pairs).map(Transactions::wrap);
    committer.prewriteSecondaryKeys(primary, rest.iterator(), patienceMs);
    return committer;
  }

  private static Stream<Map.Entry<ByteString, ByteString>> secondaries(
      SortedMap<ByteString, ByteString> pairs) {
    return pairs.entrySet().stream().skip(1);
  }

  private static BytePairWrapper wrap(Map.Entry<ByteString, ByteString> pair) {
    return new BytePairWrapper(pair.getKey().toByteArray(), pair.getValue().toByteArray());
  }

  private Map<ByteString, ByteString> batchGet(SortedMap<ByteString, ByteString> pairs, long at) {
    return map(reader.batchGet(patience(), new ArrayList<>(pairs.keySet()), at));
  }

  private long now() {
    return session.getTimestamp().getVersion();
  }

  private static BackOffer patience() {
    return ConcreteBackOffer.newCustomBackOff(Main.PATIENCE_MS);
  }

  /** Keys on both sides of the split at "m". */
  private static SortedMap<ByteString, ByteString> across(String name, int count) {
    var pairs = pairs("a/" + name, count);
    pairs.putAll(pairs("z/" + name, count));
    return pairs;
  }
}
