package repairs;

import static java.lang.classfile.ClassFile.ACC_PRIVATE;
import static java.lang.classfile.ClassFile.ACC_PROTECTED;
import static java.lang.classfile.ClassFile.ACC_PUBLIC;

import java.lang.classfile.AccessFlags;
import java.lang.classfile.ClassElement;
import java.lang.classfile.ClassModel;
import java.lang.classfile.FieldModel;
import java.lang.classfile.MethodModel;
import java.lang.classfile.constantpool.ClassEntry;
import java.lang.classfile.constantpool.MemberRefEntry;
import java.lang.classfile.constantpool.PoolEntry;
import java.util.HashSet;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Checks that Aether has every class, field and method that a class of hooks uses, and makes them public. The check includes
 * every class of the repairs that the hooks refer to.
 *
 * <p>The hooks are compiled against declarations.txt. The JVM would notice a difference only when a hook runs.
 */
final class Linker {
    private final ClassFiles classes;
    private final Set<String> linked = new HashSet<>();

    Linker(ClassFiles classes) {
        this.classes = classes;
    }

    ClassModel link(String name) {
        ClassModel hooks = classes.read(name);
        if (linked.add(name)) {
            for (PoolEntry entry : hooks.constantPool()) {
                if (entry instanceof ClassEntry type && isAethers(type)) {
                    openClass(type.asInternalName());
                } else if (entry instanceof ClassEntry type && type.asInternalName().startsWith("repairs/")) {
                    link(type.asInternalName());
                } else if (entry instanceof MemberRefEntry member && isAethers(member.owner()) && !openMember(member.owner(), member)) {
                    throw new IllegalStateException(member.owner().asInternalName() + " lacks " + member.name() + " " + member.type());
                }
            }
        }
        return hooks;
    }

    private static boolean isAethers(ClassEntry type) {
        return type.asInternalName().startsWith("org/pragmatica/") || type.asInternalName().startsWith("io/netty/");
    }

    private void openClass(String name) {
        AccessFlags flags = classes.read(name).flags();
        if (isHidden(flags)) {
            classes.change(name, (type, each) -> type.with(each).withFlags(toPublic(flags)));
        }
    }

    /** Returns whether the type declares or inherits the member. */
    private boolean openMember(ClassEntry type, MemberRefEntry member) {
        ClassModel owner = classes.read(type.asInternalName());
        AccessFlags flags = findFlags(owner, member);
        if (flags == null) {
            return !member.name().equalsString("<init>")
                && Stream.concat(owner.superclass().stream(), owner.interfaces().stream()).anyMatch(each -> openMember(each, member));
        }
        if (isHidden(flags) && isAethers(type)) {
            makePublic(type.asInternalName(), member, flags);
        }
        return true;
    }

    private void makePublic(String owner, MemberRefEntry member, AccessFlags flags) {
        classes.change(owner, (type, each) -> {
            if (each instanceof FieldModel field && declares(field, member)) {
                type.transformField(field, (copy, part) -> copy.with(part).withFlags(toPublic(flags)));
            } else if (each instanceof MethodModel method && declares(method, member)) {
                type.transformMethod(method, (copy, part) -> copy.with(part).withFlags(toPublic(flags)));
            } else {
                type.with(each);
            }
        });
    }

    private static AccessFlags findFlags(ClassModel owner, MemberRefEntry member) {
        for (ClassElement each : owner) {
            if (each instanceof FieldModel field && declares(field, member)) {
                return field.flags();
            }
            if (each instanceof MethodModel method && declares(method, member)) {
                return method.flags();
            }
        }
        return null;
    }

    private static boolean declares(FieldModel field, MemberRefEntry member) {
        return field.fieldName().equals(member.name()) && field.fieldType().equals(member.type());
    }

    private static boolean declares(MethodModel method, MemberRefEntry member) {
        return method.methodName().equals(member.name()) && method.methodType().equals(member.type());
    }

    private static boolean isHidden(AccessFlags flags) {
        return (flags.flagsMask() & ACC_PUBLIC) == 0;
    }

    private static int toPublic(AccessFlags flags) {
        return flags.flagsMask() & ~(ACC_PRIVATE | ACC_PROTECTED) | ACC_PUBLIC;
    }
}
