import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;

/**
 * Counts words with Kafka Streams, exactly once, until the standard input ends. Each input record is a line of
 * words. For each word, an output record has its new count. For each line of the standard input, the program
 * prints what its interactive queries know.
 *
 * Usage: `java WordCount.java BOOTSTRAP NAME FOLDER [SETTING=VALUE...]`. NAME is the id of the application and of
 * its input topic. The output topic is NAME-counts.
 */
public class WordCount {
  public static void main(String[] args) throws IOException {
    String name = args[1];
    Properties settings = new Properties();
    settings.put("application.id", name);
    settings.put("bootstrap.servers", args[0]);
    settings.put("state.dir", Path.of(args[2]).toString());
    settings.put("processing.guarantee", "exactly_once_v2");
    settings.put("default.key.serde", Serdes.StringSerde.class);
    settings.put("default.value.serde", Serdes.StringSerde.class);
    // Without a cache, there is an output record for each word, so that the test sees every count.
    settings.put("statestore.cache.max.bytes", 0);
    settings.put("commit.interval.ms", 100);
    settings.put("consumer.auto.offset.reset", "earliest");
    for (int at = 3; at < args.length; at++) settings.put(args[at].split("=")[0], args[at].split("=")[1]);

    StreamsBuilder builder = new StreamsBuilder();
    builder.<String, String>stream(name)
        .flatMapValues(line -> Arrays.asList(line.split(" ")))
        .groupBy((key, word) -> word)
        .count(Materialized.as("counts"))
        .toStream()
        .mapValues(String::valueOf)
        .to(name + "-counts");
    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      return StreamThreadExceptionResponse.SHUTDOWN_APPLICATION;
    });
    streams.setStateListener((now, before) -> {
      System.err.println(now);
      if (now == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    streams.start();
    var input = new BufferedReader(new InputStreamReader(System.in));
    while (input.readLine() != null) System.out.println(view(streams));
    streams.close();
  }

  /** Returns the `View` of word-count.ts as JSON. */
  static String view(KafkaStreams streams) {
    if (streams.state() != KafkaStreams.State.RUNNING) return "null";
    var owner = streams.queryMetadataForKey("counts", "word-0", Serdes.String().serializer());
    if (owner == null) return "null";
    boolean hasCount;
    try {
      var query = StoreQueryParameters.fromNameAndType("counts", QueryableStoreTypes.keyValueStore());
      hasCount = streams.store(query).get("word-0") != null;
    } catch (InvalidStateStoreException error) {
      return "null";
    }
    var instances = streams.metadataForAllStreamsClients().stream()
        .map(one -> "\"%s\": {\"active\": %s, \"standby\": %s}".formatted(
            one.host(), counted(one.topicPartitions()), counted(one.standbyTopicPartitions())));
    return "{\"instances\": {%s}, \"owner\": \"%s\", \"hasCount\": %s}"
        .formatted(String.join(",", instances.toList()), owner.activeHost().host(), hasCount);
  }

  /** Returns the partitions of the store. They are those of the topic with the single words. */
  static List<Integer> counted(Set<TopicPartition> partitions) {
    return partitions.stream().filter(one -> one.topic().endsWith("-repartition")).map(TopicPartition::partition).sorted().toList();
  }
}
