package example;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The rows and the position of one partition.
 *
 * <p>An ID that the table already has proves that the topic and the table agree up to that entry. The rows after the
 * last such entry were withdrawn by a failover or a restore. Fillers get rows too, so that a quiet partition also has
 * a recent entry to compare.
 */
final class PartitionTable {
    private record Position(String source, long index, long epoch, String id, long offset) {}

    private static final Logger LOG = LoggerFactory.getLogger(PartitionTable.class);

    private final Connection db;
    private final int partition;
    private Position position;
    private final long firstIndex; // That of the oldest row.
    private long sharedIndex = -1; // The topic and the table agree up to this index. It is -1 until that is known.
    private boolean wasAtStandby = true;

    PartitionTable(Connection db, int partition) throws SQLException {
        this.db = db;
        this.partition = partition;
        update("INSERT INTO positions VALUES (?, '', 0, 0, '', -1) ON CONFLICT DO NOTHING", partition);
        var sql = """
                SELECT source, idx, epoch, id, kafka_offset, (SELECT min(idx) FROM outcomes WHERE part = positions.part)
                FROM positions WHERE part = ?""";
        try (var query = prepare(sql, partition); var row = query.executeQuery()) {
            row.next();
            position = new Position(row.getString(1), row.getLong(2), row.getLong(3), row.getString(4), row.getLong(5));
            firstIndex = row.getLong(6);
        }
        db.commit();
    }

    static void createTables(Connection db) throws SQLException {
        try (var statement = db.createStatement()) {
            statement.execute("""
                    CREATE TABLE IF NOT EXISTS outcomes (
                        part INTEGER, idx BIGINT, id TEXT, kind TEXT, job TEXT, outcome TEXT, PRIMARY KEY (part, idx))""");
            statement.execute("""
                    CREATE TABLE IF NOT EXISTS positions (
                        part INTEGER PRIMARY KEY, source TEXT, idx BIGINT, epoch BIGINT, id TEXT, kafka_offset BIGINT)""");
        }
        db.commit();
    }

    /** Where the last entry was at the site that supplied it, or -1. At another site, this is only a guess. */
    long lastOffset() {
        return position.offset();
    }

    boolean isLast(Entry entry) {
        return entry.id().equals(position.id());
    }

    /** Applies the next entries of the topic, and stores the position, in one transaction. */
    void apply(List<Entry> entries) throws SQLException {
        // This locks the position, and fails if another process has applied these entries.
        if (update("UPDATE positions SET id = id WHERE part = ? AND id = ?", partition, position.id()) == 0) {
            throw new CannotContinue("another process has moved partition %d; run only one".formatted(partition));
        }
        for (var entry : entries) {
            if (entry.index() <= position.index() && isStored(entry)) {
                sharedIndex = entry.index();
            } else if (sharedIndex >= 0) {
                append(entry);
            } else if (position.index() == 0 || withdrawsEveryRow(entry)) {
                sharedIndex = 0;
                append(entry);
            } else if (entry.index() >= (entry.isFiller() ? position.index() : firstIndex)) {
                throw new CannotContinue(("partition %d of this topic has none of the stored entries, which end at index"
                        + " %d; read at a site that has them, or delete the partition's rows and position to start again")
                        .formatted(partition, position.index()));
            }
        }
        update("UPDATE positions SET source = ?, idx = ?, epoch = ?, id = ?, kafka_offset = ? WHERE part = ?",
                position.source(), position.index(), position.epoch(), position.id(), position.offset(), partition);
        db.commit();
    }

    private boolean withdrawsEveryRow(Entry entry) {
        return entry.source().equals(position.source()) && entry.epoch() > position.epoch() && entry.withdraws(firstIndex);
    }

    private void append(Entry entry) throws SQLException {
        if (sharedIndex < position.index()) {
            if (entry.epoch() < position.epoch()) {
                throw new CannotContinue(("partition %d of this topic has another history of an earlier epoch; read at the"
                        + " other site, or delete the partition's rows and position to start again").formatted(partition));
            }
            var count = update("DELETE FROM outcomes WHERE part = ? AND idx > ?", partition, sharedIndex);
            LOG.warn("Undid {} withdrawn rows of partition {}", count, partition);
        }
        if (wasAtStandby && !entry.isAtStandby()) {
            LOG.warn("This site was active at index {} of partition {}; read at the standby", entry.index(), partition);
        }
        wasAtStandby = entry.isAtStandby();
        var value = entry.value();
        var kind = entry.isFiller() ? "filler" : value.required("kind").asString();
        var outcome = entry.isFiller() ? null : value.required("outcome").asString();
        update("INSERT INTO outcomes VALUES (?, ?, ?, ?, ?, ?)",
                partition, entry.index(), entry.id(), kind, entry.record().key(), outcome);
        position = new Position(entry.source(), entry.index(), entry.epoch(), entry.id(), entry.record().offset());
        sharedIndex = entry.index();
    }

    private boolean isStored(Entry entry) throws SQLException {
        var sql = "SELECT 1 FROM outcomes WHERE part = ? AND idx = ? AND id = ?";
        try (var query = prepare(sql, partition, entry.index(), entry.id()); var rows = query.executeQuery()) {
            return rows.next();
        }
    }

    private int update(String sql, Object... values) throws SQLException {
        try (var statement = prepare(sql, values)) {
            return statement.executeUpdate();
        }
    }

    private PreparedStatement prepare(String sql, Object... values) throws SQLException {
        var statement = db.prepareStatement(sql);
        for (var place = 0; place < values.length; place++) {
            statement.setObject(place + 1, values[place]);
        }
        return statement;
    }
}
