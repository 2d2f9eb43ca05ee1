package tenon;

/** A difference between a Java value or type and JSON. It collects the path to its field while the stack unwinds. */
final class Mismatch extends Exception {
  private static final long serialVersionUID = 1;
  /** A value that contains itself has a path of hundreds of steps. */
  private static final int PATH_CHARACTERS_MAX = 200;

  private String path = "";

  /** {@code problem} continues a sentence that begins with the field, such as "is null". */
  Mismatch(String problem) { this(problem, null); }

  Mismatch(String problem, Throwable cause) { super(problem, cause, false, false); }

  Mismatch inField(String name) {
    path = "." + name + path;
    return this;
  }

  /** Notes an index of a list, or a key of a map. */
  Mismatch inElement(Object place) {
    path = "[" + place + "]" + path;
    return this;
  }

  /** Returns the whole sentence. {@code root} is the type of the outermost value. */
  String explained(Class<?> root) {
    String shown = path.length() > PATH_CHARACTERS_MAX ? path.substring(0, PATH_CHARACTERS_MAX) + "..." : path;
    String subject = root.isRecord() ? root.getSimpleName() : "value";
    return (root.isRecord() ? "" : "the ") + subject + shown + " " + getMessage();
  }
}
