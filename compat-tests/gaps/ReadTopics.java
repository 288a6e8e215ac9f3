import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads topics with several consumers until it is killed. See readers.ts for its arguments and its output. */
public class ReadTopics {
  public static void main(String[] args) {
    for (String run : Arrays.copyOfRange(args, 2, args.length))
      new Thread(() -> read(args[0], args[1].split(","), run.split(","))).start();
  }

  static void read(String bootstrap, String[] topics, String[] run) {
    Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest",
        "client.id", run[0], "isolation.level", run[1], "max.partition.fetch.bytes", run[2]);
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(Arrays.stream(topics).map(topic -> new TopicPartition(topic, 0)).toList());
      while (true)
        for (var record : consumer.poll(Duration.ofMillis(100)))
          System.out.println(run[0] + " " + record.topic() + " " + record.value());
    }
  }
}
