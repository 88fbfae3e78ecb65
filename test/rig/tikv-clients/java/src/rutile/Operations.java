package rutile;

import static rutile.Data.bytes;
import static rutile.Data.key;
import static rutile.Data.keys;
import static rutile.Data.map;
import static rutile.Data.pairs;
import static rutile.Rules.expect;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.tikv.common.PDChecker;
import org.tikv.common.exception.RawCASConflictException;
import org.tikv.common.util.Pair;
import org.tikv.raw.RawKVClient;
import org.tikv.shade.com.google.protobuf.ByteString;

/** The raw operations of the client, with their edge cases. */
final class Operations {
  static boolean check(RawKVClient client) {
    return new Rules<RawKVClient>()
        .add("a value that was put is got", Operations::putGet)
        .add("a key that was never put has no value", Operations::getMissing)
        .add("a second put replaces the value", Operations::overwrite)
        .add("an empty value is not an absent value", Operations::emptyValue)
        .add("keys and values may hold any bytes", Operations::anyBytes)
        .add("a batch put is read by a batch get, which omits a missing key", Operations::batch)
        .add("a large batch that the client splits arrives whole", Operations::largeBatch)
        .add(
            "a scan is ordered, holds its start and not its end, and keeps its limit",
            Operations::scan)
        .add("a scan for keys only brings no values", Operations::scanKeys)
        .add("a scan of several ranges keeps a limit for each", Operations::scanRanges)
        .add(
            "compare-and-set on an absent key writes only if the key is absent",
            Operations::setAbsent)
        .add("compare-and-set writes if the value is as expected", Operations::setPresent)
        .add("of many who set at once from one value, one wins", Operations::race)
        .add("a deleted key has no value, and deleting it again is no error", Operations::delete)
        .add("a batch delete removes its keys and no other", Operations::batchDelete)
        .add(
            "a delete range removes its start, all between, and not its end",
            Operations::deleteRange)
        .add("a value of one mebibyte comes back whole", Operations::largeValue)
        .add("ingested pairs are got", Operations::ingest)
        .add("a checker of PD is paused and resumed", Operations::pauseChecker)
        .check(client);
  }

  private static void putGet(RawKVClient client) {
    client.put(key("put"), bytes("value"));
    expectAt(client, key("put"), bytes("value"));
  }

  private static void ingest(RawKVClient client) {
    var sorted = new ArrayList<Pair<ByteString, ByteString>>();
    for (int i = 1000; i < 3000; i++) sorted.add(Pair.create(key("ingest/" + i), bytes("v" + i)));
    client.ingest(sorted);
    for (int i = 1000; i < 3000; i += 333) expectAt(client, key("ingest/" + i), bytes("v" + i));
  }

  private static void pauseChecker(RawKVClient client) {
    var pd = client.getSession().getPDClient();
    pd.keepPauseChecker(PDChecker.Merge);
    // Another thread sends the request.
    long endMs = System.currentTimeMillis() + Main.PATIENCE_MS;
    boolean wasPaused = false;
    while (!wasPaused && System.currentTimeMillis() < endMs)
      wasPaused = pd.isCheckerPaused(PDChecker.Merge);
    pd.stopKeepPauseChecker(PDChecker.Merge);
    pd.resumeChecker(PDChecker.Merge);
    expect(wasPaused, true);
    expect(pd.isCheckerPaused(PDChecker.Merge), false);
  }

  private static void getMissing(RawKVClient client) {
    expectAt(client, key("missing"), null);
  }

  private static void overwrite(RawKVClient client) {
    client.put(key("put"), bytes("newer"));
    expectAt(client, key("put"), bytes("newer"));
  }

  private static void emptyValue(RawKVClient client) {
    client.put(key("empty"), ByteString.EMPTY);
    expectAt(client, key("empty"), ByteString.EMPTY);
  }

  private static void anyBytes(RawKVClient client) {
    var bytes = new byte[256];
    for (int i = 0; i < bytes.length; i++) bytes[i] = (byte) i;
    var every = ByteString.copyFrom(bytes);
    client.put(key("bytes/").concat(every), every);
    expectAt(client, key("bytes/").concat(every), every);
  }

  private static void batch(RawKVClient client) {
    var written = pairs("batch", 10);
    client.batchPut(written);
    var asked = new ArrayList<>(written.keySet());
    asked.add(key("batch/missing"));
    expect(map(client.batchGet(asked)), written);
  }

  private static void largeBatch(RawKVClient client) {
    var written = pairs("large", 2000);
    client.batchPut(written);
    expect(map(client.batchGet(new ArrayList<>(written.keySet()))), written);
  }

  private static void scan(RawKVClient client) {
    var written = pairs("scan", 10);
    client.batchPut(written);
    var names = List.copyOf(written.keySet());
    var got = client.scan(names.get(2), names.get(8), 100);
    expect(keys(got), names.subList(2, 8));
    expect(map(got), written.subMap(names.get(2), names.get(8)));
    expect(keys(client.scan(names.get(0), key("scan0"), 3)), names.subList(0, 3));
  }

  private static void scanKeys(RawKVClient client) {
    var got = client.scanPrefix(key("scan/"), true);
    expect(keys(got), List.copyOf(pairs("scan", 10).keySet()));
    for (var pair : got) expect(pair.getValue(), ByteString.EMPTY);
  }

  private static void scanRanges(RawKVClient client) {
    var names = List.copyOf(pairs("scan", 10).keySet());
    var low = Pair.create(names.get(1), names.get(3));
    var high = Pair.create(names.get(5), names.get(9));
    var wanted = List.of(names.subList(1, 3), names.subList(5, 8));
    expect(client.batchScanKeys(List.of(low, high), 3), wanted);
  }

  private static void setAbsent(RawKVClient client) {
    client.delete(key("set"));
    expect(client.putIfAbsent(key("set"), bytes("first")), Optional.empty());
    expect(client.putIfAbsent(key("set"), bytes("second")), Optional.of(bytes("first")));
    expectAt(client, key("set"), bytes("first"));
  }

  private static void setPresent(RawKVClient client) {
    client.put(key("set"), bytes("old"));
    expect(set(client, key("set"), "wrong", "new"), false);
    expectAt(client, key("set"), bytes("old"));
    expect(set(client, key("set"), "old", "new"), true);
    expectAt(client, key("set"), bytes("new"));
  }

  private static void race(RawKVClient client) throws Exception {
    client.put(key("race"), bytes("start"));
    var racers = new ArrayList<Callable<Boolean>>();
    for (int i = 0; i < 32; i++) {
      String name = "racer " + i;
      racers.add(() -> set(client, key("race"), "start", name));
    }
    int winners = 0;
    for (var racer : Executors.newCachedThreadPool().invokeAll(racers)) {
      if (racer.get()) winners++;
    }
    expect(winners, 1);
  }

  /** Whether the key held {@code from} and now holds {@code to}. */
  private static boolean set(RawKVClient client, ByteString key, String from, String to) {
    try {
      client.compareAndSet(key, Optional.of(bytes(from)), bytes(to));
      return true;
    } catch (RawCASConflictException _) {
      return false;
    }
  }

  private static void delete(RawKVClient client) {
    for (int i = 0; i < 2; i++) client.delete(key("put"));
    expectAt(client, key("put"), null);
  }

  private static void batchDelete(RawKVClient client) {
    var written = pairs("batch", 10);
    var names = new ArrayList<>(written.keySet());
    client.batchDelete(new ArrayList<>(names.subList(0, 5)));
    expect(map(client.batchGet(names)), written.tailMap(names.get(5)));
  }

  private static void deleteRange(RawKVClient client) {
    var names = new ArrayList<>(pairs("scan", 10).keySet());
    client.deleteRange(names.get(3), names.get(6));
    names.subList(3, 6).clear();
    expect(keys(client.scanPrefix(key("scan/"))), names);
  }

  private static void largeValue(RawKVClient client) {
    var value = bytes("0123456789abcdef".repeat(1 << 16));
    client.put(key("mebibyte"), value);
    expectAt(client, key("mebibyte"), value);
  }

  private static void expectAt(RawKVClient client, ByteString key, ByteString value) {
    expect(client.get(key), Optional.ofNullable(value));
  }
}
