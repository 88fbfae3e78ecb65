package rutile;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static rutile.Data.bytes;

import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;
import org.tikv.raw.RawKVClient;

/** A stream of writes whose outcomes go to a file; the Go program describes its format. */
final class Writes {
  private static final int WRITERS = 8;
  private static final int KEYS_OF_WRITER = 50;

  private final RawKVClient client;
  private final PrintWriter outcomes;
  private final AtomicLong acknowledged = new AtomicLong();
  private final AtomicLong unknown = new AtomicLong();
  private volatile boolean stopping = false;

  private Writes(RawKVClient client, PrintWriter outcomes) {
    this.client = client;
    this.outcomes = outcomes;
  }

  /** Writes until standard input ends. */
  static boolean write(RawKVClient client, String file, String prefix) throws Exception {
    try (var outcomes = new PrintWriter(file)) {
      var writes = new Writes(client, outcomes);
      var writers = Executors.newFixedThreadPool(WRITERS);
      for (int i = 0; i < WRITERS; i++) {
        String own = prefix + "/" + i;
        writers.execute(() -> writes.goRound(own));
      }
      var reporter = Executors.newSingleThreadScheduledExecutor();
      reporter.scheduleAtFixedRate(writes::report, 0, 100, MILLISECONDS);
      System.in.transferTo(OutputStream.nullOutputStream());
      writes.stopping = true;
      writers.shutdown();
      boolean ended = writers.awaitTermination(2 * Main.PATIENCE_MS, MILLISECONDS);
      writes.report();
      return ended;
    }
  }

  private void goRound(String prefix) {
    var keys = new String[KEYS_OF_WRITER];
    int fresh = 0;
    for (int count = 0; !stopping; count++) {
      int slot = count % KEYS_OF_WRITER;
      if (keys[slot] == null) keys[slot] = prefix + "/" + fresh++;
      try {
        client.put(bytes(keys[slot]), bytes("" + count));
        outcomes.println("acknowledged " + keys[slot] + " " + count);
        acknowledged.incrementAndGet();
      } catch (RuntimeException error) {
        // The write may still land, so nothing after it would be certain: a fresh key follows.
        outcomes.println("unknown " + keys[slot] + " " + count);
        unknown.incrementAndGet();
        keys[slot] = null;
      }
    }
  }

  private void report() {
    System.out.printf("acknowledged %d, unknown %d%n", acknowledged.get(), unknown.get());
  }

  /** Reads back what the file says was acknowledged. */
  static boolean verify(RawKVClient client, String file) throws IOException {
    var acknowledged = new HashMap<String, String>();
    var unknown = new HashMap<String, String>();
    int count = 0;
    for (String line : Files.readAllLines(Path.of(file))) {
      String[] words = line.split(" ");
      boolean certain = words[0].equals("acknowledged");
      (certain ? acknowledged : unknown).put(words[1], words[2]);
      if (certain) count++;
    }
    int lost = 0;
    for (String key : acknowledged.keySet()) {
      String wanted = acknowledged.get(key);
      String held = client.get(bytes(key)).map(value -> value.toStringUtf8()).orElse("nothing");
      if (!held.equals(wanted) && !held.equals(unknown.get(key))) {
        lost++;
        System.out.printf("lost %s: holds %s, acknowledged was %s%n", key, held, wanted);
      }
    }
    System.out.printf(
        "%d writes to %d keys were acknowledged, %d keys lost one%n",
        count, acknowledged.size(), lost);
    return lost == 0 && count > 0;
  }
}
