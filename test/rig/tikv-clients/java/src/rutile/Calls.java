package rutile;

import static rutile.Data.bytes;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.stream.Stream;
import org.tikv.common.BytePairWrapper;
import org.tikv.common.ByteWrapper;
import org.tikv.common.TiSession;
import org.tikv.common.exception.RawCASConflictException;
import org.tikv.common.util.BackOffer;
import org.tikv.common.util.ConcreteBackOffer;
import org.tikv.raw.RawKVClient;
import org.tikv.shade.com.google.protobuf.ByteString;
import org.tikv.txn.KVClient;
import org.tikv.txn.TwoPhaseCommitter;

/** Makes the calls that standard input names. {@code chaos/program.ts} describes the lines. */
final class Calls {
  private static final int LOCK_MS = 3_000;
  /** The client repeats a prewrite that has a write conflict for this long. */
  private static final int BACK_OFF_MS = 2_000;

  private interface Call {
    String make(String verb, List<ByteString> args) throws Exception;
  }

  private static boolean serve(Call call) {
    System.out.println("0 ok");
    var threads = Executors.newCachedThreadPool();
    new BufferedReader(new InputStreamReader(System.in))
        .lines()
        .map(line -> line.split(" "))
        .forEach(words -> threads.execute(() -> System.out.println(answer(call, words))));
    return true;
  }

  private static String answer(Call call, String[] words) {
    try {
      return words[0] + " " + call.make(words[1], Stream.of(words).skip(2).map(Data::bytes).toList());
    } catch (Exception error) {
      return words[0] + " unknown " + describe(error);
    }
  }

  private static String describe(Throwable error) {
    String cause = error.getCause() == null ? "" : ": " + describe(error.getCause());
    return error.toString().replace('\n', ' ') + cause;
  }

  private static String found(Map<ByteString, ByteString> pairs) {
    var text = new StringBuilder("ok");
    pairs.forEach((key, value) -> text.append(" " + key.toStringUtf8() + "=" + value.toStringUtf8()));
    return text.toString();
  }

  static boolean raw(RawKVClient client) {
    return serve((verb, args) -> found(rawCall(client, verb, args)));
  }

  private static Map<ByteString, ByteString> rawCall(
      RawKVClient client, String verb, List<ByteString> args) {
    var first = args.get(0);
    switch (verb) {
      case "get":
        return Map.of(first, client.get(first).orElse(bytes("")));
      case "batch-get":
        return Data.map(client.batchGet(new ArrayList<>(args)));
      case "scan":
        return Data.map(client.scan(first, args.get(1), 1000));
      case "put":
        client.put(args.get(1), first);
        return Map.of();
      case "delete":
        client.delete(first);
        return Map.of();
      case "batch-put":
        var pairs = new HashMap<ByteString, ByteString>();
        for (var key : args.subList(1, args.size())) pairs.put(key, first);
        client.batchPut(pairs);
        return Map.of();
      default:
        Optional<ByteString> expected = args.stream().skip(2).findFirst();
        try {
          client.compareAndSet(args.get(1), expected, first);
          return Map.of();
        } catch (RawCASConflictException conflict) {
          return Map.of(args.get(1), conflict.getPrevValue().orElse(bytes("")));
        }
    }
  }

  static boolean transactional(TiSession session) {
    var reader = session.createKVClient();
    return serve(
        (verb, args) -> {
          long now = session.getTimestamp().getVersion();
          return switch (verb) {
            case "get" -> found(Map.of(args.get(0), reader.get(args.get(0), now)));
            case "batch-get" -> found(Data.map(reader.batchGet(backOff(), new ArrayList<>(args), now)));
            case "scan" ->
                found(
                    Data.map(
                        args.size() == 1
                            ? reader.scan(args.get(0), now)
                            : reader.scan(args.get(0), args.get(1), now)));
            default -> append(session, reader, now, args.get(1), args.subList(2, args.size()));
          };
        });
  }

  private static String append(
      TiSession session, KVClient reader, long start, ByteString suffix, List<ByteString> keys)
      throws Exception {
    byte[] primary = keys.get(0).toByteArray();
    try (var committer = new TwoPhaseCommitter(session, start, LOCK_MS)) {
      var pairs = new ArrayList<BytePairWrapper>();
      try {
        for (var key : keys) {
          var longer = reader.get(key, start).concat(suffix);
          pairs.add(new BytePairWrapper(key.toByteArray(), longer.toByteArray()));
        }
        committer.prewritePrimaryKey(backOff(), primary, pairs.remove(0).getValue());
        committer.prewriteSecondaryKeys(primary, pairs.iterator(), BACK_OFF_MS);
      } catch (Exception error) {
        return "failed " + describe(error);
      }
      long at = session.getTimestamp().getVersion();
      committer.commitPrimaryKey(backOff(), primary, at);
      try {
        var rest = pairs.stream().map(pair -> new ByteWrapper(pair.getKey()));
        committer.commitSecondaryKeys(rest.iterator(), at, BACK_OFF_MS);
      } catch (Exception error) {
        // The transaction has committed, and readers finish it.
      }
      return "ok";
    }
  }

  private static BackOffer backOff() {
    return ConcreteBackOffer.newCustomBackOff(BACK_OFF_MS);
  }
}
