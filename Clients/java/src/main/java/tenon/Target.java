package tenon;

import java.lang.invoke.MethodType;
import java.lang.reflect.*;
import java.util.Arrays;
import java.util.List;

/** A type into which JSON is read, with its type arguments. */
record Target(Class<?> type, List<Target> arguments) {
  private static final Target ANY = new Target(Object.class);

  Target(Class<?> type) { this(type, List.of()); }

  /** Returns the class of the values, such as Long for long. */
  Class<?> boxed() { return type.isPrimitive() ? MethodType.methodType(type).wrap().returnType() : type; }

  /** Returns a type argument. Those of a raw type are Object. */
  Target argument(int place) { return place < arguments.size() ? arguments.get(place) : ANY; }

  /** Returns the type of an array's items. */
  Target component() { return new Target(type.componentType(), arguments); }

  /** Returns the type of a field of this record, whose declaration can use the record's type variables. */
  Target resolve(Type declared) {
    if (declared instanceof Class<?> plain) return new Target(plain);
    if (declared instanceof WildcardType wildcard) return resolve(wildcard.getUpperBounds()[0]);
    if (declared instanceof ParameterizedType generic) {
      List<Target> given = Arrays.stream(generic.getActualTypeArguments()).map(this::resolve).toList();
      return new Target((Class<?>) generic.getRawType(), given);
    }
    if (declared instanceof GenericArrayType array) {
      Target item = resolve(array.getGenericComponentType());
      return new Target(item.type.arrayType(), item.arguments);
    }
    Target argument = argument(List.of(type.getTypeParameters()).indexOf(declared));
    return argument.equals(ANY) ? new Target(erased(declared)) : argument;
  }

  private static Class<?> erased(Type declared) {
    if (declared instanceof TypeVariable<?> variable) return erased(variable.getBounds()[0]);
    return (Class<?>) (declared instanceof ParameterizedType generic ? generic.getRawType() : declared);
  }
}
