package aetherinfra.repairs;

import java.lang.classfile.ClassModel;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeModel;
import java.lang.classfile.instruction.FieldInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.constant.ConstantDescs;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodHandles.Lookup;
import java.lang.invoke.MethodType;
import java.lang.invoke.VarHandle;
import java.util.List;

/// Finds at the start the errors that the JVM would report only when it first runs an instruction.
///
/// The hooks are compiled against `declarations.txt`, so the compiler has not checked them against Aether.
public final class Linker {
    private Linker() {}

    /// Loads and verifies a class, and runs none of its code.
    static void verify(String internalName) throws ClassNotFoundException {
        // HotSpot links a class, and thus verifies it, before it lists the methods.
        Class.forName(internalName.replace('/', '.'), false, ClassLoader.getSystemClassLoader()).getDeclaredMethods();
    }

    /// Resolves every method and field that a class of hooks uses, and then initializes that class.
    static void link(Class<?> hooks, ClassModel model) throws ReflectiveOperationException {
        var lookup = MethodHandles.privateLookupIn(hooks, MethodHandles.lookup());
        for (var method : model.methods()) {
            for (var element : method.code().map(CodeModel::elementList).orElse(List.of())) {
                resolve(lookup, element);
            }
        }
        lookup.ensureInitialized(hooks);
    }

    /// A private field of Aether. Hooks keep the result in a static field, so that [#link] notices a missing one.
    public static VarHandle privateField(Class<?> owner, String name, Class<?> type) {
        try {
            return MethodHandles.privateLookupIn(owner, MethodHandles.lookup()).findVarHandle(owner, name, type);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error.getMessage(), error);
        }
    }

    /// Like [#privateField], for an instance method.
    public static MethodHandle privateMethod(Class<?> owner, String name, Class<?> result, Class<?>... parameters) {
        try {
            return MethodHandles.privateLookupIn(owner, MethodHandles.lookup()).findVirtual(owner, name, MethodType.methodType(result, parameters));
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error.getMessage(), error);
        }
    }

    /// A class of Aether that is not public, so that no hook may name it in a class literal or a cast.
    public static Class<?> privateClass(String name) {
        try {
            return Class.forName(name, false, ClassLoader.getSystemClassLoader());
        } catch (ClassNotFoundException error) {
            throw new IllegalStateException("the class " + name + " is missing", error);
        }
    }

    private static void resolve(Lookup lookup, CodeElement element) throws ReflectiveOperationException {
        if (element instanceof InvokeInstruction call) {
            resolveCall(lookup, call);
        } else if (element instanceof FieldInstruction access) {
            resolveField(lookup, access);
        }
    }

    private static void resolveCall(Lookup lookup, InvokeInstruction call) throws ReflectiveOperationException {
        var owner = call.owner().asSymbol().resolveConstantDesc(lookup);
        if (owner.getModule().isNamed()) {
            return; // The compiler has checked the JDK's methods, and this lookup may not find the caller-sensitive ones.
        }
        if (owner.isInterface() != call.isInterface()) {
            throw new IncompatibleClassChangeError(owner + " is declared as another kind of type");
        }
        var name = call.name().stringValue();
        var type = call.typeSymbol().resolveConstantDesc(lookup);
        if (name.equals(ConstantDescs.INIT_NAME)) {
            lookup.findConstructor(owner, type);
            return;
        }
        switch (call.opcode()) {
            case INVOKESTATIC -> lookup.findStatic(owner, name, type);
            default -> lookup.findVirtual(owner, name, type);
        }
    }

    private static void resolveField(Lookup lookup, FieldInstruction access) throws ReflectiveOperationException {
        var owner = access.owner().asSymbol().resolveConstantDesc(lookup);
        var name = access.name().stringValue();
        var type = access.typeSymbol().resolveConstantDesc(lookup);
        switch (access.opcode()) {
            case GETSTATIC, PUTSTATIC -> lookup.findStaticGetter(owner, name, type);
            default -> lookup.findGetter(owner, name, type);
        }
    }
}
