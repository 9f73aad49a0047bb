package whitewater;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.lang.reflect.Constructor;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Stream;

/** The test method that defines a machine. Each replica's JVM runs it again, without the test framework. */
record CallingMethod(Class<?> type, String method) {
    /** The entry point of a replica's JVM. The arguments are the class and the method. */
    public static void main(String[] args) {
        try {
            // The class is not initialized yet, because it may read the properties when it is.
            Class<?> type = Class.forName(args[0], false, CallingMethod.class.getClassLoader());
            new CallingMethod(type, args[1]).loadProperties();
            Method test = annotated(type, "Test").stream().filter(method -> method.getName().equals(args[1]))
                    .findFirst().orElseThrow(() -> new NoSuchMethodException(args[1]));
            Reflection.invoke(test, setUp(type));
            // With requests on standard input, test() would not have returned.
            if (!MachineServer.variable("WHITEWATER_MACHINE").isEmpty()
                    && MachineServer.variable("WHITEWATER_CALLS").isEmpty()) {
                throw new Misuse("it did not call test() this time");
            }
        } catch (Throwable error) {
            System.err.println(Stacks.describe(error) + "\ncannot run " + String.join(".", args)
                    + " on its own; define the machine without rules, extensions or injected values");
            System.exit(2);
        }
        System.exit(0);
    }

    /** Finds the test on the stack. {@code functions} are lambdas that it has created. */
    static CallingMethod find(List<Object> functions) {
        StackWalker.StackFrame test = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE)
                .walk(frames -> frames.filter(CallingMethod::isTest).findFirst())
                .orElseThrow(() -> new Misuse("test() needs a @Test method without parameters, and its thread; "
                        + "in main, call serve() instead"));
        // The stack does not show which subclass has inherited a test, but a lambda that has captured `this` does.
        Class<?> type = functions.stream()
                .flatMap(function -> Reflection.slots(function.getClass()).stream().map(slot -> slot.get(function)))
                .filter(test.getDeclaringClass()::isInstance).<Class<?>>map(Object::getClass)
                .findFirst().orElse(test.getDeclaringClass());
        if (Modifier.isAbstract(type.getModifiers())) {
            throw new Misuse(type.getName() + " is abstract; move " + test.getMethodName() + " to its subclass");
        }
        return new CallingMethod(type, test.getMethodName());
    }

    /** A name for the test's files, which no other test has. */
    String name() {
        String name = type.getName().replace('$', '.') + "." + method;
        String safe = name.replaceAll("[^\\w.]", "_");
        return safe.equals(name) ? name : safe + "-" + Integer.toHexString(name.hashCode());
    }

    /** Saves the system properties for the replicas. A build tool sets some of them only after its JVM has started. */
    void saveProperties() throws IOException {
        Properties saved = new Properties();
        System.getProperties().stringPropertyNames().forEach(key -> saved.put(key, System.getProperty(key, "")));
        // Some replicas get another zone.
        saved.remove("user.timezone");
        try (OutputStream file = Files.newOutputStream(propertiesFile())) {
            saved.store(file, null);
        }
    }

    /** Keeps the properties that describe this JVM, and those of {@link Machine#jvmOptions}. */
    private void loadProperties() throws IOException {
        Properties saved = new Properties();
        if (Files.exists(propertiesFile())) {
            try (InputStream file = Files.newInputStream(propertiesFile())) {
                saved.load(file);
            }
        }
        saved.forEach(System.getProperties()::putIfAbsent);
    }

    private Path propertiesFile() {
        return Path.of(".whitewater", name() + ".properties");
    }

    private static boolean isTest(StackWalker.StackFrame frame) {
        return frame.getDescriptor().startsWith("()") && Stream.of(frame.getDeclaringClass().getDeclaredMethods())
                .anyMatch(method -> method.getName().equals(frame.getMethodName()) && isAnnotated(method, "Test"));
    }

    private static Object setUp(Class<?> type) throws Exception {
        // A @Nested test needs an instance of its outer class.
        boolean isInner = type.isMemberClass() && !Modifier.isStatic(type.getModifiers());
        Object[] outer = isInner ? new Object[] {setUp(type.getEnclosingClass())} : new Object[0];
        List<Method> methods = new ArrayList<>();
        for (Method method : annotated(type, "BeforeClass", "BeforeAll")) {
            if (Modifier.isStatic(method.getModifiers())) {
                Reflection.invoke(method, null);
            } else {
                methods.add(method);
            }
        }
        Constructor<?> constructor =
                isInner ? type.getDeclaredConstructor(type.getEnclosingClass()) : type.getDeclaredConstructor();
        constructor.trySetAccessible();
        Object instance = constructor.newInstance(outer);
        methods.addAll(annotated(type, "Before", "BeforeEach"));
        for (Method method : methods) {
            Reflection.invoke(method, instance);
        }
        return instance;
    }

    /** Those of superclasses come first, and an overridden method appears once. */
    private static Collection<Method> annotated(Class<?> type, String... annotations) {
        Map<String, Method> methods = new LinkedHashMap<>();
        for (Class<?> owner : Reflection.lineage(type)) {
            Stream.of(owner.getDeclaredMethods()).filter(method -> isAnnotated(method, annotations))
                    .sorted(Comparator.comparing(Method::getName))
                    .forEach(method -> methods.put(method.getName(), method));
        }
        return methods.values();
    }

    private static boolean isAnnotated(Method method, String... names) {
        return Stream.of(method.getAnnotations())
                .anyMatch(annotation -> List.of(names).contains(annotation.annotationType().getSimpleName()));
    }
}
