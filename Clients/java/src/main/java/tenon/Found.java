package tenon;

import java.util.List;

/** The result of a {@link Search}. If more records may follow, {@code next} is their cursor, and otherwise null. */
public record Found<T>(List<T> records, String next) {}
