package tenon;

import java.lang.reflect.*;
import java.util.*;

/** The fields and the constructor of a record class. Each class is inspected once. */
final class RecordShape {
  /** A component of the record. */
  record Field(String name, Type type, Method accessor) {
    Object valueIn(Object record) throws Mismatch {
      try {
        return accessor.invoke(record);
      } catch (ReflectiveOperationException failure) {
        throw mismatch("cannot be read", failure);
      }
    }
  }

  private static final ClassValue<RecordShape> SHAPES = new ClassValue<>() {
    @Override protected RecordShape computeValue(Class<?> type) { return new RecordShape(type); }
  };

  /** The fields in the order of the constructor's parameters. */
  final List<Field> fields;
  /** The fields in the order of their names' bytes. */
  final List<Field> sortedFields;
  private final Constructor<?> constructor;

  private RecordShape(Class<?> type) {
    List<RecordComponent> parts = List.of(type.getRecordComponents());
    fields = parts.stream().map(part -> new Field(part.getName(), part.getGenericType(), part.getAccessor())).toList();
    sortedFields = fields.stream().sorted(Comparator.comparing(field -> Bytes.of(field.name))).toList();
    try {
      constructor = type.getDeclaredConstructor(parts.stream().map(RecordComponent::getType).toArray(Class<?>[]::new));
    } catch (NoSuchMethodException error) {
      throw new AssertionError("each record has a canonical constructor", error);
    }
    // If a module refuses the access, the first use says so.
    constructor.trySetAccessible();
    fields.forEach(field -> field.accessor.trySetAccessible());
  }

  static RecordShape of(Class<?> type) { return SHAPES.get(type); }

  /** Returns a new record with these values of {@link #fields}. */
  Object create(Object[] values) throws Mismatch {
    try {
      return constructor.newInstance(values);
    } catch (ReflectiveOperationException failure) {
      throw mismatch("cannot be constructed", failure);
    }
  }

  private static Mismatch mismatch(String problem, ReflectiveOperationException failure) {
    if (failure.getCause() instanceof Error error) throw error;
    if (failure instanceof InvocationTargetException) {
      return new Mismatch(problem + ": " + failure.getCause(), failure.getCause());
    }
    return new Mismatch(problem + ": open the record's package to the module tenon", failure);
  }
}
