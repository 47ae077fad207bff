package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.math.BigDecimal;
import org.pragmatica.http.routing.ParameterError.InvalidParameter;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.json.OptionDeserializer;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.type.TypeToken;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonTokenId;
import tools.jackson.core.util.JsonParserDelegate;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.ObjectReader;

/// Gives a handler only a body that fits its type, and responds with 400 to any other.
///
/// **The bug.** A handler gets 1 for 1.9, and null for the body `null`. An option in a list or a map holds whatever type the JSON
/// suggests, so the handler fails with 500.
final class Bodies implements Repair {
    @Override
    public String name() {
        return "bodies";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.redirect(WebRepairs.REQUEST_CONTEXT, "fromJson", "JsonMapper.readBytes", Hooks.class);
        patcher.replaceArgument("org/pragmatica/json/OptionDeserializer", "createContextual", 1, Hooks.class);
        patcher.link(WholeNumbers.class);
    }

    public static final class Hooks {
        private Hooks() {}

        /// Accepts 1.0 for an integer, but not 1.9. Jackson accepts both or neither, so a failed strict parse is done again.
        public static Result<?> fromJson(JsonMapper mapper, byte[] body, TypeToken<?> type) {
            if (!(mapper instanceof JsonMapper.JsonMapperImpl standard)) {
                return judge(mapper.readBytes(body, type));
            }
            ObjectMapper jackson = standard.mapper();
            var strict = jackson.readerFor(jackson.constructType(type.token())).without(DeserializationFeature.ACCEPT_FLOAT_AS_INT);
            try {
                return judge(Result.success(strict.readValue(body)));
            } catch (RuntimeException _) {
                var lenient = judge(mapper.readBytes(body, type));
                var isExact = !lenient.isSuccess() || dropsNoFraction(strict, body);
                return isExact ? lenient : reject("The body has a fraction where this route needs an integer");
            }
        }

        /// Aether takes an option's type from the property, which can be a list or a map of options.
        public static BeanProperty createContextual(OptionDeserializer deserializer, DeserializationContext context, BeanProperty property) {
            var type = context.getContextualType();
            if (property == null || type == null) {
                return property;
            }
            return new BeanProperty.Std(property.getFullName(), type, property.getWrapperName(), property.getMember(), property.getMetadata());
        }

        private static Result<?> judge(Result<?> read) {
            if (read instanceof Result.Failure<?> failure) {
                return reject(failure.cause().message());
            }
            return read.unwrap() == null ? reject("The body must not be null") : read;
        }

        private static boolean dropsNoFraction(ObjectReader strict, byte[] body) {
            try (JsonParser parser = new WholeNumbers(strict.createParser(body))) {
                strict.readValue(parser);
                return true;
            } catch (RuntimeException _) {
                return false;
            }
        }

        private static Result<?> reject(String reason) {
            return Result.failure(new InvalidParameter(reason));
        }
    }

    /// Presents a number such as 1.0 or 1e3 as an integer.
    private static final class WholeNumbers extends JsonParserDelegate {
        WholeNumbers(JsonParser parser) {
            super(parser);
        }

        @Override
        public int currentTokenId() {
            var id = super.currentTokenId();
            var isWhole = id == JsonTokenId.ID_NUMBER_FLOAT && new BigDecimal(getString()).stripTrailingZeros().scale() <= 0;
            return isWhole ? JsonTokenId.ID_NUMBER_INT : id;
        }

        @Override
        public boolean isExpectedNumberIntToken() {
            return currentTokenId() == JsonTokenId.ID_NUMBER_INT;
        }
    }
}
