package repairs;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.security.ProtectionDomain;
import java.util.HashMap;
import java.util.Map;

/** Reads and changes the class files of the class path without loading them, and later hands them to the JVM. */
final class ClassFiles implements ClassFileTransformer {
    private final ClassLoader classPath = ClassLoader.getSystemClassLoader();
    /** This resolver parses class files. The default resolver would load the classes, which could then no longer be changed. */
    private final ClassFile format =
        ClassFile.of(ClassFile.ClassHierarchyResolverOption.of(ClassHierarchyResolver.ofResourceParsing(classPath)));
    private final Map<String, byte[]> changed = new HashMap<>();

    ClassModel read(String name) {
        if (changed.containsKey(name)) {
            return format.parse(changed.get(name));
        }
        try (var file = classPath.getResourceAsStream(name + ".class")) {
            if (file == null) {
                throw new IllegalStateException(name + " is not on the class path");
            }
            return format.parse(file.readAllBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    void change(String name, ClassTransform change) {
        changed.put(name, format.transformClass(read(name), change));
    }

    void install(Instrumentation jvm) {
        checkNotLoaded(jvm);
        jvm.addTransformer(this);
    }

    private void checkNotLoaded(Instrumentation jvm) {
        for (Class<?> loaded : jvm.getInitiatedClasses(classPath)) {
            if (changed.containsKey(loaded.getName().replace('.', '/'))) {
                throw new IllegalStateException("another agent has already loaded " + loaded.getName());
            }
        }
    }

    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> redefined, ProtectionDomain domain, byte[] original) {
        return loader == classPath && redefined == null ? changed.get(name) : null;
    }
}
