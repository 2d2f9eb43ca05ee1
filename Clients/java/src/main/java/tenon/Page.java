package tenon;

import java.util.List;

/** A page of a list. The cursor {@code next} never expires, and is null on the last page. */
public record Page(List<Item> items, String next) {}
