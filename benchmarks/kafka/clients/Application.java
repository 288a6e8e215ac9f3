import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The application of the matrix for the Java client. ../matrix/application.ts specifies it. */
public class Application {
  static final long ORIGIN = System.nanoTime();

  static long nowMicroseconds() {
    return 1_000_000_000_000L + (System.nanoTime() - ORIGIN) / 1_000;
  }

  static void failOn(Throwable error) {
    if (error == null) return;
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }

  static class Session {
    final String address, topic;
    final int keys, unreadMax;
    final List<String> events;
    final KafkaProducer<String, String> producer;
    final Thread reader = new Thread(this::read);
    final AtomicInteger read = new AtomicInteger();
    volatile LongStream.Builder latencies;
    volatile boolean isOpen = true;
    int sent;

    Session(JsonNode options) throws Exception {
      address = options.get("address").asText();
      topic = options.get("topic").asText();
      keys = options.get("keys").asInt();
      unreadMax = options.get("unreadMax").asInt();
      events = Files.readAllLines(Path.of(options.get("corpus").asText()));
      Map<String, Object> settings =
          Map.of("bootstrap.servers", address, "compression.type", options.get("codec").asText());
      producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
      reader.start();
    }

    void read() {
      Map<String, Object> settings =
          Map.of("bootstrap.servers", address, "group.id", topic, "auto.offset.reset", "earliest");
      try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of(topic));
        while (isOpen) {
          var records = consumer.poll(Duration.ofMillis(200));
          long now = nowMicroseconds();
          for (var record : records) latencies.add(now - Long.parseLong(record.value(), 7, 20, 10));
          read.addAndGet(records.count());
        }
      }
    }

    Map<String, Number> run(double seconds, double rate) throws Exception {
      latencies = LongStream.builder();
      read.set(0);
      long began = nowMicroseconds();
      int records = 0;
      for (; ; records++, sent++) {
        long due = rate > 0 ? began + (long) (records / rate * 1e6) : nowMicroseconds();
        if (due >= began + seconds * 1e6) break;
        while (due > nowMicroseconds() || records - read.get() >= unreadMax) Thread.sleep(1);
        String value = "{\"due\":" + due + "," + events.get(sent % events.size()) + "}";
        producer.send(new ProducerRecord<>(topic, "customer-" + sent % keys, value), (place, error) -> failOn(error));
      }
      producer.flush();
      while (read.get() < records) Thread.sleep(1);
      double elapsed = (nowMicroseconds() - began) / 1e6;
      long[] sorted = latencies.build().sorted().toArray();
      double p50 = sorted[sorted.length / 2] / 1e3, p99 = sorted[(int) (sorted.length * 0.99)] / 1e3;
      return Map.of("records", records, "read", sorted.length, "seconds", elapsed, "p50Ms", p50, "p99Ms", p99);
    }

    void close() throws Exception {
      isOpen = false;
      producer.close();
      reader.join();
    }
  }

  public static void main(String[] arguments) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> failOn(error));
    var json = new ObjectMapper();
    var sessions = new HashMap<String, Session>();
    for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
      JsonNode command = json.readTree(lines.nextLine());
      String topic = command.get("topic").asText();
      Map<String, Number> answer = Map.of();
      switch (command.get("do").asText()) {
        case "open" -> sessions.put(topic, new Session(command));
        case "run" -> answer = sessions.get(topic).run(command.get("seconds").asDouble(), command.get("rate").asDouble());
        default -> sessions.remove(topic).close();
      }
      System.out.println(json.writeValueAsString(answer));
    }
    System.exit(0);
  }
}
