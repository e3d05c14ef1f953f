package courses;

import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;
import org.springframework.jdbc.BadSqlGrammarException;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.jdbc.datasource.DriverManagerDataSource;

/** The tables of the read model. */
class CatalogTest {
    @Test
    void droppedCheckpointsDoNotComeBackEmpty() {
        JdbcClient sql = JdbcClient.create(new DriverManagerDataSource("jdbc:h2:mem:dropped;DB_CLOSE_DELAY=-1"));
        Catalog.createCheckpoints(sql);
        sql.sql("CREATE TABLE courses (id TEXT)").update();
        sql.sql("DROP TABLE sierradb_checkpoints").update();

        Catalog.createCheckpoints(sql);

        assertThrows(BadSqlGrammarException.class, () -> sql.sql("DELETE FROM sierradb_checkpoints").update());
    }
}
