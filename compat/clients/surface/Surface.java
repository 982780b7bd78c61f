import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.Arrays;
import java.util.stream.Collectors;

/** Prints the public surface of the classes named in the arguments, in the format that ../check.py describes. */
public final class Surface {
    private Surface() {}

    public static void main(String[] names) throws ReflectiveOperationException {
        for (String name : names) {
            Class<?> type = Class.forName(name);
            if (isPublic(type)) {
                describe(name, type);
            }
        }
    }

    private static boolean isPublic(Class<?> type) {
        return type == null || Modifier.isPublic(type.getModifiers()) && isPublic(type.getEnclosingClass());
    }

    private static void describe(String path, Class<?> type) throws ReflectiveOperationException {
        print(path, "exists");
        print(path, type.isInterface() ? "is an interface" : "is a class");
        if (!Modifier.isFinal(type.getModifiers()) && !type.isSealed()) {
            print(path, "is extensible");
        }
        describeSupertypes(path, type);
        for (Executable constructor : type.getConstructors()) {
            print(path, (Modifier.isAbstract(type.getModifiers()) ? "has abstract " : "has ") + "constructor" + signature(constructor));
        }
        for (Method method : type.getMethods()) {
            if (method.getDeclaringClass().getName().startsWith("java.") || method.isSynthetic()) {
                continue;
            }
            String declaration = method.getGenericReturnType().getTypeName() + " " + method.getName() + signature(method);
            print(path, "has " + (Modifier.isStatic(method.getModifiers()) ? "static " : "") + declaration);
            if (Modifier.isAbstract(method.getModifiers())) {
                print(path, "requires " + declaration);
            }
        }
        for (Field field : type.getFields()) {
            print(path, "has " + Modifier.toString(field.getModifiers()) + " " + field.getGenericType().getTypeName() + " " + field.getName());
            if (Modifier.isStatic(field.getModifiers()) && field.getType().isPrimitive()) {
                print(path + "." + field.getName(), "equals " + field.get(null));
            }
        }
    }

    private static void describeSupertypes(String path, Class<?> type) {
        for (Type implemented : type.getGenericInterfaces()) {
            print(path, "implements " + implemented.getTypeName());
        }
        if (type.getSuperclass() != null) {
            print(path, "extends " + type.getGenericSuperclass().getTypeName());
            describeSupertypes(path, type.getSuperclass());
        }
    }

    private static String signature(Executable executable) {
        String exceptions = join(executable.getGenericExceptionTypes());
        String parameters = join(executable.getGenericParameterTypes()) + (executable.isVarArgs() ? " varargs" : "");
        return "(" + parameters + ")" + (exceptions.isEmpty() ? "" : " throws " + exceptions);
    }

    private static String join(Type[] types) {
        return Arrays.stream(types).map(Type::getTypeName).collect(Collectors.joining(", "));
    }

    private static void print(String path, String fact) {
        System.out.println(path + " " + fact);
    }
}
