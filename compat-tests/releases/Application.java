// Uses the Java client with its defaults, and prints one line for each feature: its result, or its error.

import java.time.Duration;
import java.util.*;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

public class Application {
  static final String TOPIC = "java";
  static String bootstrap;

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    try (var admin = Admin.create(settings())) {
      play("transactions", Application::transact);
      play("classic group", () -> consume("classic"));
      play("consumer group", () -> consume("consumer"));
      play("share group", Application::share);
      play("describe group", () -> admin.describeConsumerGroups(List.of("classic")).all().get().keySet());
      play("describe topic", () -> admin.describeTopics(List.of(TOPIC)).allTopicNames().get().keySet());
      play("offsets", () -> admin.listConsumerGroupOffsets("copy").partitionsToOffsetAndMetadata().get());
      var newest = Map.of(new TopicPartition(TOPIC, 0), OffsetSpec.maxTimestamp());
      play("newest timestamp", () -> admin.listOffsets(newest).all().get().keySet());
      // From Kafka 4.0 on, each transaction raises the epoch.
      play("epoch", () -> admin.describeTransactions(List.of(TOPIC)).description(TOPIC).get().producerEpoch());
    }
  }

  static void play(String title, Callable<Object> feature) {
    Object result;
    try {
      result = feature.call();
    } catch (Exception error) {
      result = (error instanceof ExecutionException ? error.getCause() : error).getClass().getSimpleName();
    }
    System.out.println(title + ": " + result);
  }

  static Map<String, Object> settings(String... pairs) {
    var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
    for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
    return settings;
  }

  @SuppressWarnings("removal")
  static Object transact() throws Exception {
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(settings("transactional.id", TOPIC), text, text)) {
      producer.initTransactions();
      var offsets = new ArrayList<Long>();
      for (var value : List.of("first", "aborted", "last")) {
        producer.beginTransaction();
        offsets.add(producer.send(new ProducerRecord<>(TOPIC, value)).get().offset());
        var position = Map.of(new TopicPartition(TOPIC, 0), new OffsetAndMetadata(offsets.size()));
        producer.sendOffsetsToTransaction(position, new ConsumerGroupMetadata("copy"));
        if (value.equals("aborted")) producer.abortTransaction();
        else producer.commitTransaction();
      }
      return offsets;
    }
  }

  static Object consume(String protocol) {
    var text = new StringDeserializer();
    var settings = settings("group.id", protocol, "group.protocol", protocol);
    settings.putAll(Map.of("auto.offset.reset", "earliest", "isolation.level", "read_committed"));
    try (var consumer = new KafkaConsumer<>(settings, text, text)) {
      consumer.subscribe(List.of(TOPIC));
      var values = new ArrayList<String>();
      while (!values.contains("last"))
        consumer.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
      return values;
    }
  }

  /** Only ends if the broker refuses share groups. */
  static Object share() {
    var text = new StringDeserializer();
    try (var consumer = new KafkaShareConsumer<>(settings("group.id", "share"), text, text)) {
      consumer.subscribe(List.of(TOPIC));
      while (true) consumer.poll(Duration.ofMillis(100));
    }
  }
}
