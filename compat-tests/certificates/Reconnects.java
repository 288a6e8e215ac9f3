// Connects to each broker again and again, and verifies the chain and the name. It prints a line for each
// try: "ok", or why it has failed. The arguments are a file with the trusted root, and the brokers.
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;

public class Reconnects {
  public static void main(String[] args) throws Exception {
    while (true) {
      for (String broker : List.of(args).subList(1, args.length)) {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", broker,
            "security.protocol", "SSL",
            "ssl.truststore.type", "PEM",
            "ssl.truststore.location", args[0]);
        try (Admin admin = Admin.create(settings)) {
          admin.describeCluster().nodes().get();
          // The client hides a connection that has broken, because it tries again.
          double closed = admin.metrics().entrySet().stream()
              .filter(metric -> metric.getKey().name().equals("connection-close-total"))
              .mapToDouble(metric -> (Double) metric.getValue().metricValue())
              .sum();
          System.out.println(closed == 0 ? "ok" : closed + " connections were closed");
        } catch (Exception error) {
          System.out.println(error);
        }
        Thread.sleep(100);
      }
    }
  }
}
