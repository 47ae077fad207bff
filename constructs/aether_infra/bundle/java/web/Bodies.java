package repairs.web;

import java.math.BigDecimal;
import org.pragmatica.http.routing.HttpStatus;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.lang.utils.Causes;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonTokenId;
import tools.jackson.core.util.JsonParserDelegate;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.ObjectReader;

/** Responds with 400 if a request's body does not fit its route. Invalid JSON that a slice parses itself still causes 500. */
public final class Bodies {
    private static final String BAD_BODY = "The body is not valid JSON for this route";
    private static final String FRACTION = "The body has a fraction where this route needs an integer";
    /** Aether's message for a type that Jackson cannot deserialize at all, which is not the client's fault. */
    private static final String BAD_TYPE = ", got invalid definition";

    /** Accepts 1.0 for an integer, but not 1.9. Jackson accepts both or neither, so a failed strict parse is done again. */
    public static Result<?> read(JsonMapper mapper, byte[] body, TypeToken<?> type) {
        if (!(mapper instanceof JsonMapper.JsonMapperImpl standard)) {
            return judge(mapper.readBytes(body, type));
        }
        ObjectMapper jackson = standard.mapper();
        ObjectReader strict = null;
        try {
            strict = jackson.readerFor(jackson.constructType(type.token())).without(DeserializationFeature.ACCEPT_FLOAT_AS_INT);
            return judge(Result.success(strict.readValue(body)));
        } catch (RuntimeException _) {
            Result<?> lenient = judge(mapper.readBytes(body, type));
            return lenient.isFailure() || dropsNoFraction(strict, body) ? lenient : reject(Causes.cause(FRACTION));
        }
    }

    private static Result<?> judge(Result<?> read) {
        if (read instanceof Result.Failure<?> failure) {
            Cause cause = failure.cause();
            return cause.message().contains(BAD_TYPE) ? read : reject(Causes.cause(BAD_BODY, Option.some(cause)));
        }
        return read.unwrap() == null ? reject(Causes.cause(BAD_BODY)) : read;
    }

    private static boolean dropsNoFraction(ObjectReader strict, byte[] body) {
        try (var parser = new WholeNumbers(strict.createParser(body))) {
            strict.readValue(parser);
            return true;
        } catch (RuntimeException _) {
            return false;
        }
    }

    private static Result<?> reject(Cause cause) {
        return Result.failure(HttpStatus.BAD_REQUEST.with(cause));
    }

    /** Presents a number such as 1.0 or 1e3 as an integer. */
    private static final class WholeNumbers extends JsonParserDelegate {
        WholeNumbers(JsonParser parser) {
            super(parser);
        }

        @Override
        public int currentTokenId() {
            int id = super.currentTokenId();
            boolean isWhole = id == JsonTokenId.ID_NUMBER_FLOAT && new BigDecimal(getString()).stripTrailingZeros().scale() <= 0;
            return isWhole ? JsonTokenId.ID_NUMBER_INT : id;
        }

        @Override
        public boolean isExpectedNumberIntToken() {
            return currentTokenId() == JsonTokenId.ID_NUMBER_INT;
        }
    }
}
