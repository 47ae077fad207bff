package aetherinfra.repairs;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.TypeKind;
import java.lang.classfile.instruction.ReturnInstruction;
import java.lang.constant.ClassDesc;
import java.lang.constant.ConstantDescs;
import java.lang.constant.MethodTypeDesc;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.lang.reflect.AccessFlag;
import java.security.ProtectionDomain;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/// Adds calls of hooks to Aether's instance methods. Every operation throws if the method is not as expected.
///
/// A hook is a public static method that has the name of the method that calls it.
public final class Patcher {
    /// The new content of each changed class, by its internal name.
    private final Map<String, byte[]> changed = new LinkedHashMap<>();
    private final Set<Class<?>> hookClasses = new LinkedHashSet<>();

    /// Calls a hook at the start of a void method. The hook gets the object and the method's arguments.
    public void before(String target, String method, Class<?> hooks) {
        insertAtStart(target, method, hooks, ConstantDescs.CD_void);
    }

    /// Like [#before], but the method runs only if the hook returns true.
    public void guard(String target, String method, Class<?> hooks) {
        insertAtStart(target, method, hooks, ConstantDescs.CD_boolean);
    }

    /// Passes a method's result through a hook. The hook gets the result and the object, and returns the new result.
    public void after(String target, String method, Class<?> hooks) {
        var result = findMethod(read(target), method).methodTypeSymbol().returnType();
        var hook = findHook(hooks, method, MethodTypeDesc.of(result, result, ClassDesc.ofInternalName(target)));
        change(target, method, (code, element) -> {
            if (element instanceof ReturnInstruction) {
                code.aload(code.receiverSlot());
                hook.call(code);
            }
            code.with(element);
        });
    }

    /// Calls a hook at the start of a method. The hook gets the object and all arguments, and returns the one at `index`.
    public void replaceArgument(String target, String method, int index, Class<?> hooks) {
        var type = findMethod(read(target), method).methodTypeSymbol();
        var argument = type.parameterType(index);
        callAtStart(target, method, hooks, argument, code -> code.storeLocal(TypeKind.from(argument), code.parameterSlot(index)));
    }

    /// Loads the changed classes now, so that nothing can fail after Aether has started.
    void install(Instrumentation jvm) throws ReflectiveOperationException {
        var remaining = new ConcurrentHashMap<>(changed);
        var transformer = new ClassFileTransformer() {
            @Override
            public byte[] transform(ClassLoader loader, String name, Class<?> old, ProtectionDomain domain, byte[] content) {
                return name == null ? null : remaining.remove(name);
            }
        };
        jvm.addTransformer(transformer);
        for (var name : changed.keySet()) {
            Linker.verify(name);
        }
        jvm.removeTransformer(transformer);
        if (!remaining.isEmpty()) {
            throw new IllegalStateException(remaining.keySet() + " had been loaded before the repairs");
        }
        for (var hooks : hookClasses) {
            Linker.link(hooks, read(hooks));
        }
    }

    private void insertAtStart(String target, String method, Class<?> hooks, ClassDesc hookResult) {
        if (!findMethod(read(target), method).methodTypeSymbol().returnType().equals(ConstantDescs.CD_void)) {
            throw new IllegalStateException(target + "." + method + " returns a value");
        }
        callAtStart(target, method, hooks, hookResult, code -> {
            if (hookResult.equals(ConstantDescs.CD_boolean)) {
                var body = code.newLabel();
                code.ifne(body).return_().labelBinding(body);
            }
        });
    }

    private void callAtStart(String target, String method, Class<?> hooks, ClassDesc hookResult, Consumer<CodeBuilder> useResult) {
        var type = findMethod(read(target), method).methodTypeSymbol();
        var hookType = type.insertParameterTypes(0, ClassDesc.ofInternalName(target)).changeReturnType(hookResult);
        var hook = findHook(hooks, method, hookType);
        change(target, method, new CodeTransform() {
            @Override
            public void atStart(CodeBuilder code) {
                code.aload(code.receiverSlot());
                for (var index = 0; index < type.parameterCount(); index++) {
                    code.loadLocal(TypeKind.from(type.parameterType(index)), code.parameterSlot(index));
                }
                hook.call(code);
                useResult.accept(code);
            }

            @Override
            public void accept(CodeBuilder code, CodeElement element) {
                code.with(element);
            }
        });
    }

    private void change(String target, String method, CodeTransform change) {
        var transform = ClassTransform.transformingMethodBodies(each -> each.methodName().equalsString(method), change);
        changed.put(target, ClassFile.of().transformClass(read(target), transform));
    }

    private Hook findHook(Class<?> hooks, String name, MethodTypeDesc type) {
        var model = read(hooks);
        if (!findOnly(model, name).methodTypeSymbol().equals(type)) {
            throw new IllegalStateException(name + " needs a hook of the type " + type.displayDescriptor());
        }
        hookClasses.add(hooks);
        return new Hook(model.thisClass().asSymbol(), name, type);
    }

    private static MethodModel findMethod(ClassModel owner, String name) {
        var method = findOnly(owner, name);
        if (method.code().isEmpty() || method.flags().has(AccessFlag.STATIC)) {
            throw new IllegalStateException(owner.thisClass().name() + "." + name + " is abstract or static");
        }
        return method;
    }

    private static MethodModel findOnly(ClassModel owner, String name) {
        List<MethodModel> methods = owner.methods().stream().filter(each -> each.methodName().equalsString(name)).toList();
        if (methods.size() != 1) {
            throw new IllegalStateException(owner.thisClass().name() + " has " + methods.size() + " methods named " + name);
        }
        return methods.getFirst();
    }

    private ClassModel read(Class<?> type) {
        return read(type.getName().replace('.', '/'));
    }

    /// Reads a class without loading it. The result includes the changes so far.
    private ClassModel read(String name) {
        if (changed.containsKey(name)) {
            return ClassFile.of().parse(changed.get(name));
        }
        try (var content = ClassLoader.getSystemResourceAsStream(name + ".class")) {
            if (content == null) {
                throw new IllegalStateException("the class " + name + " is missing");
            }
            return ClassFile.of().parse(content.readAllBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private record Hook(ClassDesc owner, String name, MethodTypeDesc type) {
        void call(CodeBuilder code) {
            code.invokestatic(owner, name, type);
        }
    }
}
