package rutile;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/** What the cluster must do, each rule a sentence with its check. */
final class Rules<Client> {
  interface Check<Client> {
    void run(Client client) throws Exception;
  }

  private final Map<String, Check<Client>> checks = new LinkedHashMap<>();

  Rules<Client> add(String title, Check<Client> check) {
    checks.put(title, check);
    return this;
  }

  /** Checks one rule after the other; each is a line of the output. Says whether all hold. */
  boolean check(Client client) {
    boolean good = true;
    for (var rule : checks.entrySet()) {
      try {
        rule.getValue().run(client);
        System.out.println("ok " + rule.getKey());
      } catch (Exception | AssertionError why) {
        good = false;
        System.out.println("not ok " + rule.getKey() + ": " + why);
        why.printStackTrace();
      }
    }
    return good;
  }

  static void expect(Object got, Object wanted) {
    if (!Objects.equals(got, wanted)) {
      throw new AssertionError("got %.300s, not %.300s".formatted(got, wanted));
    }
  }
}
