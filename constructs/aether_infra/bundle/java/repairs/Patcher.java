package repairs;

import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.lang.classfile.CodeElement;
import java.lang.classfile.CodeTransform;
import java.lang.classfile.MethodModel;
import java.lang.classfile.Opcode;
import java.lang.classfile.instruction.ConstantInstruction;
import java.lang.classfile.instruction.InvokeInstruction;
import java.lang.classfile.instruction.NewObjectInstruction;
import java.lang.constant.ConstantDesc;
import java.lang.constant.MethodTypeDesc;
import java.util.function.Predicate;

/** Replaces single instructions of a class. Throws if the class does not have exactly the expected instructions. */
public final class Patcher {
    private final ClassFiles classes;
    private final Linker linker;

    Patcher(ClassFiles classes) {
        this.classes = classes;
        this.linker = new Linker(classes);
    }

    /**
     * Replaces each call of a method with a call of a hook, which is a static method in or below this package. Both are
     * named as "Class.method". The hook's parameters are the receiver (unless the method is static), the arguments, and
     * optionally the calling object.
     */
    public void redirect(String target, String method, int expected, String hook) {
        String[] hookNames = hook.split("\\.");
        ClassModel hookClass = linker.link("repairs/" + hookNames[0]);
        MethodTypeDesc hookType = findType(hookClass, hookNames[1]);
        replace(target, method, expected, each -> calls(each, method), (code, call) -> {
            var instruction = (InvokeInstruction) call;
            MethodTypeDesc type = instruction.typeSymbol();
            if (instruction.opcode() != Opcode.INVOKESTATIC) {
                type = type.insertParameterTypes(0, hookType.parameterType(0));
            }
            if (hookType.parameterCount() > type.parameterCount()) {
                code.aload(code.receiverSlot());
                type = type.insertParameterTypes(type.parameterCount(), classes.read(target).thisClass().asSymbol());
            }
            if (!type.equals(hookType)) {
                throw new IllegalStateException(method + " has an unknown signature");
            }
            code.invokestatic(hookClass.thisClass().asSymbol(), hookNames[1], hookType);
        });
    }

    public void replaceConstant(String target, ConstantDesc old, ConstantDesc value) {
        replace(target, old, 1, each -> each instanceof ConstantInstruction load && old.equals(load.constantValue()),
            (code, _) -> code.loadConstant(value));
    }

    /** Makes the target instantiate the named class, which is in or below this package, instead of that class's superclass. */
    public void useSubclass(String target, String name) {
        ClassModel subclass = linker.link("repairs/" + name);
        var parent = subclass.superclass().orElseThrow();
        MethodTypeDesc constructor = findType(subclass, "<init>");
        replace(target, parent.asInternalName(), 1,
            each -> each instanceof NewObjectInstruction creation && creation.className().equals(parent),
            (code, _) -> code.new_(subclass.thisClass()));
        replace(target, parent.asInternalName(), 1,
            each -> each instanceof InvokeInstruction call && call.owner().equals(parent) && call.typeSymbol().equals(constructor),
            (code, _) -> code.invokespecial(subclass.thisClass().asSymbol(), "<init>", constructor));
    }

    private void replace(String target, Object subject, int expected, Predicate<CodeElement> matches, CodeTransform change) {
        long found = 0;
        for (MethodModel method : classes.read(target).methods()) {
            found += count(method, matches);
        }
        if (found != expected) {
            throw new IllegalStateException(target + " uses " + subject + " " + found + " times instead of " + expected);
        }
        classes.change(target, ClassTransform.transformingMethodBodies(method -> count(method, matches) > 0, (code, each) -> {
            if (matches.test(each)) {
                change.accept(code, each);
            } else {
                code.with(each);
            }
        }));
    }

    private static long count(MethodModel method, Predicate<CodeElement> matches) {
        return method.code().isEmpty() ? 0 : method.code().get().elementStream().filter(matches).count();
    }

    private static boolean calls(CodeElement element, String method) {
        return element instanceof InvokeInstruction call
            && (call.owner().asInternalName() + "." + call.name()).endsWith("/" + method);
    }

    private static MethodTypeDesc findType(ClassModel owner, String name) {
        for (MethodModel method : owner.methods()) {
            if (method.methodName().equalsString(name)) {
                return method.methodTypeSymbol();
            }
        }
        throw new IllegalArgumentException(name);
    }
}
