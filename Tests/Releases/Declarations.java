import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Collectors;

/** Prints each public declaration of a jar that is on the class path. An inherited member counts as the class's own. */
final class Declarations {
  private Declarations() {}

  public static void main(String[] arguments) throws IOException, ClassNotFoundException {
    try (var jar = new JarFile(arguments[0])) {
      for (JarEntry entry : Collections.list(jar.entries())) {
        if (!entry.getName().endsWith(".class")) continue;
        Class<?> type = Class.forName(entry.getName().replace(".class", "").replace('/', '.'));
        if (Modifier.isPublic(type.getModifiers())) print(type);
      }
    }
  }

  private static void print(Class<?> type) {
    String name = type.getName();
    System.out.println(name);
    for (Class<?> base : List.of(AutoCloseable.class, Comparable.class, Iterable.class, RuntimeException.class)) {
      if (base.isAssignableFrom(type)) System.out.println(name + ": is " + base.getName());
    }
    for (Field field : type.getFields()) {
      System.out.println(name + ": " + head(field, field.getGenericType()));
    }
    for (Constructor<?> constructor : type.getConstructors()) {
      System.out.println(name + ": new" + tail(constructor));
    }
    for (Method method : type.getMethods()) {
      if (method.isBridge() || !method.getDeclaringClass().getPackageName().equals(type.getPackageName())) continue;
      System.out.println(name + ": " + head(method, method.getGenericReturnType()) + tail(method));
      // A program can implement an interface, so a further abstract method would break it.
      if (Modifier.isAbstract(method.getModifiers())) System.out.println(name + " requires " + method.getName());
    }
  }

  private static String head(Member member, Type type) {
    return (Modifier.isStatic(member.getModifiers()) ? "static " : "") + type.getTypeName() + " " + member.getName();
  }

  private static String tail(Executable call) {
    String errors = names(call.getGenericExceptionTypes());
    return "(" + names(call.getGenericParameterTypes()) + ")" + (errors.isEmpty() ? "" : " throws " + errors);
  }

  private static String names(Type[] types) {
    return Arrays.stream(types).map(Type::getTypeName).collect(Collectors.joining(", "));
  }
}
