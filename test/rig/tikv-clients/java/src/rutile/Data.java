package rutile;

import java.util.Collection;
import java.util.List;
import java.util.TreeMap;
import org.tikv.kvproto.Kvrpcpb.KvPair;
import org.tikv.shade.com.google.protobuf.ByteString;

/** Keys and values as this program writes and compares them. */
final class Data {
  static ByteString bytes(String text) {
    return ByteString.copyFromUtf8(text);
  }

  /** Puts what this program writes below one prefix. */
  static ByteString key(String name) {
    return bytes("java/" + name);
  }

  static TreeMap<ByteString, ByteString> pairs(String name, int count) {
    var pairs = sorted();
    for (int i = 0; i < count; i++) {
      pairs.put(key("%s/%05d".formatted(name, i)), bytes("value %d of %s".formatted(i, name)));
    }
    return pairs;
  }

  /** What a read has brought, in the order of keys: a batch get has none of its own. */
  static TreeMap<ByteString, ByteString> map(Collection<KvPair> read) {
    var pairs = sorted();
    for (var pair : read) pairs.put(pair.getKey(), pair.getValue());
    return pairs;
  }

  static List<ByteString> keys(Collection<KvPair> read) {
    return read.stream().map(KvPair::getKey).toList();
  }

  private static TreeMap<ByteString, ByteString> sorted() {
    return new TreeMap<>(ByteString.unsignedLexicographicalComparator());
  }
}
