package repairs.web;

import org.pragmatica.json.OptionDeserializer;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.ValueDeserializer;

/** Deserializes the value of an Option as its declared type. Aether looks for an element type, which only collections have. */
public final class TypedOptions extends OptionDeserializer {
    @Override
    public ValueDeserializer createContextual(DeserializationContext context, BeanProperty property) {
        // The type comes from the context, because the property's own type can be a list or a map of options.
        JavaType type = context.getContextualType().containedTypeOrUnknown(0);
        return new OptionDeserializer(type, context.findContextualValueDeserializer(type, property));
    }
}
