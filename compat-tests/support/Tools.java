import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools one after another in one Java process. Starting a process for each tool
 * would take longer than the tool itself.
 *
 * Each line of the standard input is a request to run a tool, {"main", "args", "input", "timeoutMs"}. For
 * each request, the program prints one line with the result, {"code", "stdout", "stderr"}. The program ends
 * when its standard input ends.
 */
public class Tools {
  /** Thrown when a tool calls `exit`. This ends the tool, but not the Java process. */
  static class Ended extends Error {
    Ended() {
      super(null, null, false, false);
    }
  }

  /**
   * Exit code with which the running tool has called `exit`. The code is stored here and not in the exception
   * `Ended`, because some tools catch this exception.
   */
  static Integer ended;

  /**
   * Loads the classes in a tool's package again for each run, because some of them keep state in static
   * fields.
   */
  static class Fresh extends ClassLoader {
    final String folder;

    Fresh(String mainClass) {
      super(Tools.class.getClassLoader());
      folder = mainClass.substring(0, mainClass.lastIndexOf('.') + 1);
    }

    protected Class<?> loadClass(String name, boolean resolve) throws ClassNotFoundException {
      boolean isBeside = name.startsWith(folder) && name.indexOf('.', folder.length()) < 0;
      if (!isBeside) return super.loadClass(name, resolve);
      synchronized (getClassLoadingLock(name)) {
        Class<?> loaded = findLoadedClass(name);
        return loaded == null ? define(name) : loaded;
      }
    }

    Class<?> define(String name) throws ClassNotFoundException {
      try (InputStream stream = getParent().getResourceAsStream(name.replace('.', '/') + ".class")) {
        if (stream == null) throw new ClassNotFoundException(name);
        byte[] bytes = stream.readAllBytes();
        return defineClass(name, bytes, 0, bytes.length);
      } catch (IOException error) {
        throw new ClassNotFoundException(name, error);
      }
    }
  }

  /** The shutdown hooks of the running tool. */
  static final List<Runnable> hooks = new ArrayList<>();

  public static void main(String[] arguments) throws Exception {
    PrintStream answers = System.out;
    ObjectMapper json = new ObjectMapper();
    Exit.setExitProcedure(Tools::end);
    Exit.setHaltProcedure(Tools::end);
    Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
    BufferedReader asked = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = asked.readLine(); line != null; line = asked.readLine()) {
      answers.println(json.writeValueAsString(run(json.readTree(line), json)));
      answers.flush();
    }
    Runtime.getRuntime().halt(0);
  }

  static void end(int code, String message) {
    if (ended == null) {
      ended = code;
      if (message != null) System.err.println(message);
      // Normally the Java process would end here. Later output of the tool is therefore discarded.
      print(OutputStream.nullOutputStream(), OutputStream.nullOutputStream());
    }
    throw new Ended();
  }

  static void print(OutputStream out, OutputStream err) {
    System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
    System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
  }

  static Map<String, Object> run(JsonNode asked, ObjectMapper json) throws Exception {
    String[] args = json.treeToValue(asked.get("args"), String[].class);
    ByteArrayOutputStream out = new ByteArrayOutputStream();
    ByteArrayOutputStream err = new ByteArrayOutputStream();
    System.setIn(new ByteArrayInputStream(asked.get("input").asText().getBytes(StandardCharsets.UTF_8)));
    print(out, err);
    hooks.clear();
    ended = null;
    AtomicInteger code = new AtomicInteger(-1);
    String mainClass = asked.get("main").asText();
    Thread running = new Thread(() -> {
      int left = play(mainClass, args);
      print(out, err);
      hooks.forEach(Runnable::run);
      code.set(ended == null ? left : ended);
    }, mainClass);
    running.setDaemon(true);
    running.start();
    running.join(asked.get("timeoutMs").asLong());
    if (running.isAlive()) running.interrupt();
    System.out.flush();
    return Map.of("code", code.get(), "stdout", out.toString(StandardCharsets.UTF_8), "stderr", err.toString(StandardCharsets.UTF_8));
  }

  /**
   * Runs a tool. Returns 0, or 1 if the tool throws an error. A separate Java process would have the same
   * exit code.
   */
  static int play(String mainClass, String[] args) {
    try {
      ClassLoader loader = new Fresh(mainClass);
      Thread.currentThread().setContextClassLoader(loader);
      loader.loadClass(mainClass).getMethod("main", String[].class).invoke(null, (Object) args);
      return 0;
    } catch (InvocationTargetException error) {
      if (!(error.getCause() instanceof Ended)) error.getCause().printStackTrace();
      return 1;
    } catch (Throwable error) {
      error.printStackTrace();
      return 1;
    }
  }
}
