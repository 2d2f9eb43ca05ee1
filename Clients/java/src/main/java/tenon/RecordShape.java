package tenon;

import java.lang.reflect.*;
import java.util.*;
import java.util.stream.Stream;

/** The fields and the constructor of a record class. Each class is inspected once. */
final class RecordShape {
  /** A component of the record. {@code openType} is an interface within its type, or null. */
  record Field(String name, Type type, Method accessor, Class<?> openType) {
    Field(RecordComponent part) {
      this(part.getName(), part.getGenericType(), part.getAccessor(), openTypeIn(part.getGenericType()));
    }

    /** Refuses an interface, because its records Deposit(5) and Withdrawal(5) would have the same JSON. */
    void requireKnownClass() throws Mismatch {
      if (openType == null) return;
      throw new Mismatch("has the interface " + openType.getSimpleName()
          + " in its type, and JSON names no class: use a List, or a record with an optional field for each case");
    }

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
    fields = parts.stream().map(Field::new).toList();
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

  /** Returns the first interface in a type and its arguments, except for List and Map; null for none. */
  private static Class<?> openTypeIn(Type type) {
    if (type instanceof WildcardType wildcard) return openTypeIn(wildcard.getUpperBounds()[0]);
    if (type instanceof GenericArrayType array) return openTypeIn(array.getGenericComponentType());
    if (type instanceof ParameterizedType generic) {
      return Stream.concat(Stream.of(generic.getRawType()), Stream.of(generic.getActualTypeArguments()))
          .map(RecordShape::openTypeIn).filter(Objects::nonNull).findFirst().orElse(null);
    }
    if (!(type instanceof Class<?> plain)) return null;
    if (plain.isArray()) return openTypeIn(plain.componentType());
    return plain.isInterface() && plain != List.class && plain != Map.class ? plain : null;
  }

  private static Mismatch mismatch(String problem, ReflectiveOperationException failure) {
    if (failure.getCause() instanceof Error error) throw error;
    if (failure instanceof InvocationTargetException) {
      return new Mismatch(problem + ": " + failure.getCause(), failure.getCause());
    }
    return new Mismatch(problem + ": open the record's package to the module tenon", failure);
  }
}
