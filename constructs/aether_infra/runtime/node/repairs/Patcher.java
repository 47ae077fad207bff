package aetherinfra.repairs;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeBuilder;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.TypeKind;
import java.lang.classfile.instruction.InvokeInstruction;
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

/// Adds calls of hooks to Aether's methods. Every operation throws if the method is not as expected.
///
/// A hook is a public static method that has the name of the method that calls it. A static method passes no object.
public final class Patcher {
    /// The default resolver would load the classes that a changed method uses, which may have to be changed too.
    private static final ClassFile WRITER = ClassFile.of(ClassFile.ClassHierarchyResolverOption.of(
            ClassHierarchyResolver.ofResourceParsing(ClassLoader.getSystemClassLoader()).cached()));

    /// The new content of each changed class, by its internal name.
    private final Map<String, byte[]> changed = new LinkedHashMap<>();
    private final Set<Class<?>> hookClasses = new LinkedHashSet<>();
    private final Set<Class<?>> opened = new LinkedHashSet<>();

    /// Calls a hook at the start of a void method. The hook gets the object and the method's arguments.
    public void before(String target, String method, Class<?> hooks) {
        insertAtStart(target, method, hooks, ConstantDescs.CD_void);
    }

    /// Like [#before], but the method runs only if the hook returns true.
    public void guard(String target, String method, Class<?> hooks) {
        insertAtStart(target, method, hooks, ConstantDescs.CD_boolean);
    }

    /// Calls a hook whenever a void method returns. The hook gets the object and the method's arguments.
    public void atEnd(String target, String method, Class<?> hooks) {
        var model = findMethod(read(target), method);
        var hook = findHook(hooks, method, withObject(model).changeReturnType(ConstantDescs.CD_void));
        insertBeforeReturn(target, method, code -> {
            loadArguments(code, withObject(model).parameterList());
            hook.call(code);
        });
    }

    /// Passes a method's result through a hook, which returns the new result. The hook gets the result, the object, and as
    /// many of the method's arguments as it declares.
    public void after(String target, String method, Class<?> hooks) {
        var type = withObject(findMethod(read(target), method));
        var declared = findOnly(read(hooks), method).methodTypeSymbol().parameterCount() - 1;
        var passed = MethodTypeDesc.of(type.returnType(), type.parameterList().stream().limit(Math.max(declared, 0)).toList());
        var hook = findHook(hooks, method, passed.insertParameterTypes(0, type.returnType()));
        insertBeforeReturn(target, method, code -> {
            loadArguments(code, passed.parameterList());
            hook.call(code);
        });
    }

    /// Calls a hook at the start of a method. The hook gets the object and all arguments, and returns the one at `index`.
    public void replaceArgument(String target, String method, int index, Class<?> hooks) {
        var type = findMethod(read(target), method).methodTypeSymbol();
        var argument = type.parameterType(index);
        callAtStart(target, method, hooks, argument, code -> code.storeLocal(TypeKind.from(argument), code.parameterSlot(index)));
    }

    /// Runs a hook instead of a method. The hook gets the object and the method's arguments.
    public void replace(String target, String method, Class<?> hooks) {
        var result = findMethod(read(target), method).methodTypeSymbol().returnType();
        insertCall(target, method, hooks, result, code -> code.return_(TypeKind.from(result)), (_, _) -> {});
    }

    /// Runs a hook instead of the one call that a method makes to `callee`, such as `Map.remove`. The hook gets the
    /// call's object and arguments.
    public void redirect(String target, String method, String callee, Class<?> hooks) {
        var calls = findMethod(read(target), method).code().orElseThrow().elementStream().filter(each -> isCall(each, callee)).toList();
        if (calls.size() != 1) {
            throw new IllegalStateException(target + "." + method + " has " + calls.size() + " calls of " + callee);
        }
        var call = (InvokeInstruction) calls.getFirst();
        var type = call.typeSymbol();
        var hook = findHook(hooks, method, call.opcode() == Opcode.INVOKESTATIC ? type : type.insertParameterTypes(0, call.owner().asSymbol()));
        change(target, method, (code, element) -> {
            if (isCall(element, callee)) {
                hook.call(code);
            } else {
                code.with(element);
            }
        });
    }

    /// Checks further classes that use Aether, like the classes of hooks.
    public void link(Class<?>... helpers) {
        hookClasses.addAll(List.of(helpers));
    }

    /// Lets the hooks use the private members in a package of the JDK, which any of its classes names.
    public void open(Class<?> member) {
        opened.add(member);
    }

    /// Loads the changed classes now, so that nothing can fail after Aether has started.
    void install(Instrumentation jvm) throws ReflectiveOperationException {
        for (var member : opened) {
            var opens = Map.of(member.getPackageName(), Set.of(Patcher.class.getModule()));
            jvm.redefineModule(member.getModule(), Set.of(), Map.of(), opens, Set.of(), Map.of());
        }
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
        insertCall(target, method, hooks, hookResult, useResult, CodeTransform.ACCEPT_ALL);
    }

    private void insertCall(
            String target, String method, Class<?> hooks, ClassDesc hookResult, Consumer<CodeBuilder> useResult, CodeTransform body) {
        var type = withObject(findMethod(read(target), method));
        var hook = findHook(hooks, method, type.changeReturnType(hookResult));
        change(target, method, new CodeTransform() {
            @Override
            public void atStart(CodeBuilder code) {
                loadArguments(code, type.parameterList());
                hook.call(code);
                useResult.accept(code);
            }

            @Override
            public void accept(CodeBuilder code, CodeElement element) {
                body.accept(code, element);
            }
        });
    }

    private void insertBeforeReturn(String target, String method, Consumer<CodeBuilder> insertion) {
        change(target, method, (code, element) -> {
            if (element instanceof ReturnInstruction) {
                insertion.accept(code);
            }
            code.with(element);
        });
    }

    /// Loads the first local variables, which are the object and the arguments.
    private static void loadArguments(CodeBuilder code, List<ClassDesc> types) {
        var slot = 0;
        for (var type : types) {
            code.loadLocal(TypeKind.from(type), slot);
            slot += TypeKind.from(type).slotSize();
        }
    }

    /// The type of a method, with its object as the first parameter unless it is static.
    private static MethodTypeDesc withObject(MethodModel method) {
        var owner = method.parent().orElseThrow().thisClass().asSymbol();
        var type = method.methodTypeSymbol();
        return method.flags().has(AccessFlag.STATIC) ? type : type.insertParameterTypes(0, owner);
    }

    private static boolean isCall(CodeElement element, String callee) {
        return element instanceof InvokeInstruction call && callee.equals(call.owner().asSymbol().displayName() + "." + call.name());
    }

    private void change(String target, String method, CodeTransform change) {
        var transform = ClassTransform.transformingMethodBodies(each -> isNamed(each, method), change);
        changed.put(target, WRITER.transformClass(read(target), transform));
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
        if (method.code().isEmpty()) {
            throw new IllegalStateException(owner.thisClass().name() + "." + name + " is abstract");
        }
        return method;
    }

    private static MethodModel findOnly(ClassModel owner, String name) {
        List<MethodModel> methods = owner.methods().stream().filter(each -> isNamed(each, name)).toList();
        if (methods.size() != 1) {
            throw new IllegalStateException(owner.thisClass().name() + " has " + methods.size() + " methods named " + name);
        }
        return methods.getFirst();
    }

    private static boolean isNamed(MethodModel method, String name) {
        return method.methodName().equalsString(name) && !method.flags().has(AccessFlag.BRIDGE);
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
