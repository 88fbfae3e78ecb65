package rutile;

import java.util.HashMap;
import java.util.Map;
import org.tikv.common.TiConfiguration;
import org.tikv.common.TiSession;

/**
 * The official Java client against a running cluster, with subcommands that the Go program beside
 * it has:
 *
 * <ul>
 *   <li>{@code operations}, {@code write}, {@code verify}: raw keys
 *   <li>{@code transactions}: the rules of transactions
 *   <li>{@code raw-calls}, {@code transaction-calls}: the calls that standard input names
 * </ul>
 */
public final class Main {
  /** Bounds one call, retries of the client included: an election and a restart fit in it. */
  static final int PATIENCE_MS = 20_000;

  public static void main(String[] arguments) {
    var flags = new HashMap<String, String>();
    for (int i = 1; i + 1 < arguments.length; i += 2) flags.put(arguments[i], arguments[i + 1]);
    try {
      System.exit(run(arguments[0], flags) ? 0 : 1);
    } catch (Exception why) {
      why.printStackTrace();
      // The client's threads would keep the process alive.
      System.exit(1);
    }
  }

  private static boolean run(String subcommand, Map<String, String> flags) throws Exception {
    String pd = flags.get("--pd");
    if (subcommand.startsWith("transaction")) {
      try (var session = TiSession.create(patient(TiConfiguration.createDefault(pd)))) {
        if (subcommand.equals("transaction-calls")) return Calls.transactional(session);
        return Transactions.check(session);
      }
    }
    var configuration = patient(TiConfiguration.createRawDefault(pd));
    configuration.setEnableAtomicForCAS(true);
    try (var session = TiSession.create(configuration);
        var client = session.createRawClient()) {
      return switch (subcommand) {
        case "operations" -> Operations.check(client);
        case "raw-calls" -> Calls.raw(client);
        case "write" -> Writes.write(client, flags.get("--file"), flags.get("--prefix"));
        case "verify" -> Writes.verify(client, flags.get("--file"));
        default -> throw new IllegalArgumentException("no such subcommand: " + subcommand);
      };
    }
  }

  /** The client's own limits, some of them 100 ms, are too short for a busy machine. */
  private static TiConfiguration patient(TiConfiguration configuration) {
    configuration.setTimeout(5_000);
    configuration.setGrpcHealthCheckTimeout(5_000);
    configuration.setRawKVReadTimeoutInMS(PATIENCE_MS);
    configuration.setRawKVWriteTimeoutInMS(PATIENCE_MS);
    configuration.setRawKVBatchReadTimeoutInMS(PATIENCE_MS);
    configuration.setRawKVBatchWriteTimeoutInMS(PATIENCE_MS);
    return configuration;
  }
}
