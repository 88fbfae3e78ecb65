package rutile;

import org.tikv.cdc.CDCClient;
import org.tikv.common.TiConfiguration;
import org.tikv.common.TiSession;
import org.tikv.kvproto.Coprocessor.KeyRange;
import org.tikv.shade.com.google.protobuf.ByteString;

/**
 * Prints the change feed of a range until it is killed: {@code Feed PD START END CHECKPOINT}. The
 * CDC client was removed after version 3.2.0.
 */
public final class Feed {
  public static void main(String[] arguments) throws Exception {
    var configuration = TiConfiguration.createDefault(arguments[0]);
    configuration.setTimeout(20_000);
    var range =
        KeyRange.newBuilder()
            .setStart(ByteString.copyFromUtf8(arguments[1]))
            .setEnd(ByteString.copyFromUtf8(arguments[2]))
            .build();
    var client = new CDCClient(TiSession.create(configuration), range);
    client.start(Long.parseLong(arguments[3]));
    for (long printed = 0; ; ) {
      var row = client.get();
      if (row != null) {
        System.out.printf(
            "%s %s %d %d %s %s%n",
            row.getType(),
            row.getOpType(),
            row.getStartTs(),
            row.getCommitTs(),
            row.getKey().toStringUtf8(),
            row.getValue().toStringUtf8());
      } else if (client.getMinResolvedTs() > printed) {
        printed = client.getMinResolvedTs();
        System.out.println("RESOLVED " + printed);
      } else {
        Thread.sleep(10);
      }
    }
  }
}
