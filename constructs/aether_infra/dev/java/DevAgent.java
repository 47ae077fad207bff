import java.io.IOException;
import java.io.OutputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.constant.ClassDesc;
import java.lang.constant.MethodTypeDesc;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.ProtectionDomain;

/**
 * Binds the ports of a node to loopback, and ends the node with its parent. Only `aether-infra dev` loads this class.
 *
 * <p>Aether listens on all addresses, and has no setting for that. It opens each TCP and UDP port through one method of
 * Netty, so this agent replaces the address there.
 *
 * <p>Its argument is a file, to which it appends the number of each port that it binds: see dev/local_node.py.
 */
public final class DevAgent implements ClassFileTransformer, CodeTransform {
    private static final String BOOTSTRAP = "io/netty/bootstrap/AbstractBootstrap";
    private static final ClassDesc ADDRESS = ClassDesc.of("java.net.SocketAddress");
    private static Path reportFile;
    private byte[] changedClass;

    /** Java would ignore an exception from `transform`, so the class is changed here, before the node can start. */
    public static void premain(String file, Instrumentation jvm) {
        reportFile = Path.of(file);
        var agent = new DevAgent();
        try {
            agent.changedClass = agent.changeBootstrap();
        } catch (IOException | RuntimeException error) {
            System.err.println("Cannot bind the node's ports to loopback: " + error);
            Runtime.getRuntime().halt(1);
        }
        jvm.addTransformer(agent);
        Thread.ofPlatform().daemon().name("parent").start(DevAgent::exitWithParent);
    }

    /** Called with the address of each bind. */
    public static synchronized SocketAddress toLoopback(SocketAddress address) throws IOException {
        if (!(address instanceof InetSocketAddress requested)) {
            return address;
        }
        Files.writeString(reportFile, requested.getPort() + "\n", StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), requested.getPort());
    }

    @Override
    public byte[] transform(ClassLoader loader, String name, Class<?> redefined, ProtectionDomain domain, byte[] original) {
        return loader == ClassLoader.getSystemClassLoader() && BOOTSTRAP.equals(name) ? changedClass : null;
    }

    @Override
    public void atStart(CodeBuilder code) {
        code.aload(1).invokestatic(ClassDesc.of("DevAgent"), "toLoopback", MethodTypeDesc.of(ADDRESS, ADDRESS)).astore(1);
    }

    @Override
    public void accept(CodeBuilder code, CodeElement element) {
        code.with(element);
    }

    private byte[] changeBootstrap() throws IOException {
        try (var stream = ClassLoader.getSystemResourceAsStream(BOOTSTRAP + ".class")) {
            if (stream == null) {
                throw new IOException("the JAR has no " + BOOTSTRAP);
            }
            ClassModel bootstrap = ClassFile.of().parse(stream.readAllBytes());
            if (bootstrap.methods().stream().noneMatch(DevAgent::isBind)) {
                throw new IOException(BOOTSTRAP + " has no method doBind");
            }
            return ClassFile.of().transformClass(bootstrap, ClassTransform.transformingMethodBodies(DevAgent::isBind, this));
        }
    }

    private static boolean isBind(MethodModel method) {
        return method.methodName().equalsString("doBind") && method.methodType().stringValue().startsWith("(Ljava/net/SocketAddress;)");
    }

    /** Standard input is a pipe that only the parent holds, so it ends even if the parent is killed. */
    private static void exitWithParent() {
        try {
            System.in.transferTo(OutputStream.nullOutputStream());
        } catch (IOException _) {
            // The pipe is broken, which means the same.
        }
        Runtime.getRuntime().halt(1);
    }
}
