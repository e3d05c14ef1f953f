package sierradb.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import org.junit.jupiter.api.Test;

/** What the shared cases leave out. */
class AddressTest {
    @Test
    void theErrorForAUrlWithoutAHostQuotesNoPassword() {
        assertEquals("address \"app:***\": expected a port of 1 to 65535", error("redis://app:secret"));
        for (String url : List.of("rediss://:secret", "redis://app:1/secret", "redis://app:secret:1",
                "redis://app:secret@", "https://app:secret")) {
            assertFalse(error(url).contains("secret"), url);
        }
        assertEquals("address \"db1:65536\": expected a port of 1 to 65535", error("redis://db1:65536"));
    }

    @Test
    void aNameWithoutAPasswordIsAcceptedIfAnOptionGivesThat() {
        Options login = Options.defaults().login("app", "secret");
        assertEquals("secret", Spread.hostsOf("redis://app@127.0.0.1", login).get(0).address().password());
    }

    private static String error(String address) {
        return assertThrows(IllegalArgumentException.class, () -> Address.parseAll(address)).getMessage();
    }
}
