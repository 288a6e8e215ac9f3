import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs consumers of the Java client, each in a thread. clients.ts describes the commands and the output. A
 * consumer with a `transactional.id` commits its offsets in transactions, and the others automatically.
 */
public class Consumers {
  static final Set<String> running = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      String id = words[1];
      if (words[0].equals("stop")) {
        running.remove(id);
        continue;
      }
      Map<String, Object> settings = new HashMap<>();
      for (int at = 3; at < words.length; at++) settings.put(words[at].split("=")[0], words[at].split("=")[1]);
      running.add(id);
      new Thread(() -> {
        try {
          consume(id, words[2], settings);
          System.out.println(id + " stopped");
        } catch (RuntimeException error) {
          error.printStackTrace();
          System.out.println(id + " failed " + error);
        }
      }).start();
    }
    Runtime.getRuntime().halt(0);
  }

  static void consume(String id, String topic, Map<String, Object> settings) {
    boolean hasTransactions = settings.containsKey("transactional.id");
    settings.putAll(Map.of("auto.offset.reset", "earliest", "enable.auto.commit", !hasTransactions));
    settings.put("fetch.max.wait.ms", 100);
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var producer = hasTransactions ? new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer()) : null) {
      if (hasTransactions) producer.initTransactions();
      if (topic.startsWith("^")) consumer.subscribe(new SubscriptionPattern(topic));
      else consumer.subscribe(List.of(topic));
      while (running.contains(id)) {
        var records = consumer.poll(Duration.ofMillis(50));
        if (hasTransactions && !records.isEmpty() && !commit(consumer, producer, records)) continue;
        for (var record : records) System.out.println(id + " " + record.partition() + " " + record.offset());
      }
    }
  }

  /** Commits the offsets after the records. If the group refuses that, goes back to the records. */
  static boolean commit(
      KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer, ConsumerRecords<String, String> records) {
    producer.beginTransaction();
    try {
      producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
      producer.commitTransaction();
      return true;
    } catch (CommitFailedException error) {
      producer.abortTransaction();
      for (var partition : records.partitions()) consumer.seek(partition, records.records(partition).get(0).offset());
      return false;
    }
  }
}
