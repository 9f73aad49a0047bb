package whitewater;

import java.io.ByteArrayOutputStream;
import java.io.Closeable;
import java.lang.reflect.Proxy;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Timer;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.Future;
import java.util.function.Predicate;
import java.util.random.RandomGenerator;

/** Why the objects of a class are not compared. */
enum Omission {
    /** They are compared. */
    NONE,
    /** They belong to a process, as locks and loggers do. */
    LOCAL,
    /** They could hold data, so a pass lists them. */
    LISTED,
    /** They hold data that reflection cannot reach, so omitting them would let a broken machine pass. */
    DATABASE;

    private static final List<Class<?>> LOCAL_TYPES = List.of(Thread.class, Executor.class, Timer.class,
            InstantSource.class, ClassLoader.class, System.Logger.class);
    private static final List<String> LOCAL_PREFIXES = List.of(Env.class.getName(), "java.util.concurrent.locks.",
            "java.util.logging.", "org.slf4j.", "ch.qos.logback.", "org.apache.log4j.", "org.apache.logging.",
            "org.apache.commons.logging.", "io.github.oshai.kotlinlogging.", "io.micrometer.", "io.prometheus.",
            "io.opentelemetry.", "com.codahale.metrics.", "com.fasterxml.jackson.databind.ObjectMapper",
            "com.fasterxml.jackson.databind.json.JsonMapper", "com.google.gson.Gson", "io.microraft.RaftNode",
            "io.microraft.impl.RaftNodeImpl");
    private static final List<Class<?>> LISTED_TYPES =
            List.of(Closeable.class, Future.class, RandomGenerator.class, ThreadLocal.class);
    private static final List<String> DATABASES = List.of("java.sql.Connection", "javax.sql.DataSource",
            "org.rocksdb.RocksDB", "org.iq80.leveldb.DB", "org.lmdbjava.Env", "org.mapdb.DB", "org.h2.mvstore.MVStore");
    private static final Map<Class<?>, Omission> KNOWN = new ConcurrentHashMap<>();

    static Omission of(Class<?> type) {
        return KNOWN.computeIfAbsent(type, Omission::classify);
    }

    private static Omission classify(Class<?> type) {
        // The user's own Closeable or Executor may be the state machine itself.
        Predicate<Class<?>> isJdkSubtype = parent -> Reflection.isJdk(type) && parent.isAssignableFrom(type);
        if (type.isEnum() || type == ByteArrayOutputStream.class) {
            // Despite their package or interface, a log level and a buffer are data.
            return NONE;
        } else if (DATABASES.stream().anyMatch(name -> Reflection.supertype(type, name) != null)) {
            return DATABASE;
        } else if (LOCAL_TYPES.stream().anyMatch(isJdkSubtype)
                || LOCAL_PREFIXES.stream().anyMatch(type.getName()::startsWith)) {
            return LOCAL;
        }
        return type.isHidden() || Proxy.isProxyClass(type) || LISTED_TYPES.stream().anyMatch(isJdkSubtype)
                ? LISTED : NONE;
    }
}
