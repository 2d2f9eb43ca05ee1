package tenon.junit;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.*;
import java.util.concurrent.TimeUnit;

/** Runs the installed {@code tenon} in a folder, and never against a cluster of the caller's environment. */
final class Program {
  private static final long SECONDS_MAX = 120;

  private final String binary;
  private final Path folder;

  /** {@code binary} is a path, or a name in PATH. */
  Program(String binary, Path folder) {
    this.binary = binary.contains("/") ? Path.of(binary).toAbsolutePath().toString() : binary;
    this.folder = folder;
  }

  /** Runs a command that must succeed, and returns its output. */
  String run(List<String> words) {
    try {
      // Unlike a pipe, a file never blocks the command, and the nodes that it starts can keep the file open.
      Path output = Files.createTempFile(folder, "output", "");
      Path errors = Files.createTempFile(folder, "errors", "");
      int status = await(start(words, output, errors), words);
      if (status == 0) return Files.readString(output).strip();
      throw failure(words, "has exited with " + status + ": " + Files.readString(errors) + Files.readString(output));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private Process start(List<String> words, Path output, Path errors) throws IOException {
    var builder = new ProcessBuilder(binary).directory(folder.toFile());
    builder.command().addAll(words);
    builder.environment().keySet().removeIf(name -> name.startsWith("TENON_"));
    builder.redirectOutput(output.toFile()).redirectError(errors.toFile());
    Process process;
    try {
      process = builder.start();
    } catch (IOException missing) {
      String remedy = ": install Tenon, or name its program in TENON_BINARY or in the parameter tenon.binary";
      throw new IllegalStateException("cannot run " + binary + remedy, missing);
    }
    process.getOutputStream().close();
    return process;
  }

  /** Waits also after an interrupt. A start or a stop that ends halfway would leave nodes behind. */
  private static int await(Process process, List<String> words) {
    Process ended = process.onExit().completeOnTimeout(null, SECONDS_MAX, TimeUnit.SECONDS).join();
    if (ended != null) return ended.exitValue();
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly();
    throw failure(words, "has not ended within " + SECONDS_MAX + " s");
  }

  private static IllegalStateException failure(List<String> words, String problem) {
    return new IllegalStateException("tenon " + String.join(" ", words) + " " + problem.strip());
  }
}
