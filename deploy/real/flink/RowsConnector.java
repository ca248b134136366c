import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.apache.flink.api.common.eventtime.Watermark;
import org.apache.flink.api.common.eventtime.WatermarkGenerator;
import org.apache.flink.api.common.eventtime.WatermarkGeneratorSupplier;
import org.apache.flink.api.common.eventtime.WatermarkOutput;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.configuration.ConfigOption;
import org.apache.flink.formats.common.TimestampFormat;
import org.apache.flink.formats.json.JsonToRowDataConverters;
import org.apache.flink.metrics.MetricGroup;
import org.apache.flink.metrics.groups.UnregisteredMetricsGroup;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.source.legacy.SourceFunction;
import org.apache.flink.table.connector.ChangelogMode;
import org.apache.flink.table.connector.ProviderContext;
import org.apache.flink.table.connector.source.DataStreamScanProvider;
import org.apache.flink.table.connector.source.DynamicTableSource;
import org.apache.flink.table.connector.source.LookupTableSource;
import org.apache.flink.table.connector.source.ScanTableSource;
import org.apache.flink.table.connector.source.abilities.SupportsWatermarkPushDown;
import org.apache.flink.table.connector.source.lookup.LookupFunctionProvider;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.factories.DynamicTableSourceFactory;
import org.apache.flink.table.functions.LookupFunction;
import org.apache.flink.table.runtime.typeutils.InternalTypeInfo;
import org.apache.flink.table.types.logical.RowType;
import org.apache.flink.types.RowKind;
import org.apache.flink.util.clock.RelativeClock;
import org.apache.flink.util.clock.SystemClock;

/**
 * The connector 'rows' reads a script's rows in their order, with a watermark after each. Whenever the next row
 * belongs to another scan, a checkpoint first pushes all earlier rows through the job. A join therefore sees the
 * rows of its two tables in the script's order.
 */
public class RowsConnector implements DynamicTableSourceFactory {
    private static JsonNode rows;
    /** The table of each scan in the job. */
    private static final List<String> scans = new ArrayList<>();
    /** Scan s may read row r when turn is r * scans.size() + s. */
    private static int turn;
    private static int lastScan;

    static synchronized void reset(JsonNode scriptRows) {
        rows = scriptRows;
        scans.clear();
        turn = 0;
        lastScan = -1;
    }

    static synchronized boolean needsCheckpoints() {
        return scans.size() > 1;
    }

    private static synchronized void await(int wanted) throws InterruptedException {
        while (turn < wanted) {
            RowsConnector.class.wait();
        }
    }

    private static synchronized void pass() {
        turn++;
        RowsConnector.class.notifyAll();
    }

    /** Returns when every operator has processed all rows so far. A checkpoint is declined until all tasks run. */
    private static void drain() throws InterruptedException {
        while (true) {
            try {
                Runner.cluster.triggerCheckpoint(Runner.job).get();
                return;
            } catch (java.util.concurrent.ExecutionException e) {
                Thread.sleep(10);
            }
        }
    }

    private static boolean belongs(JsonNode row, String table) {
        return row.get("table").asText().equals(table);
    }

    private static RowKind kind(JsonNode row) {
        String text = row.path("kind").asText("+I");
        for (RowKind kind : RowKind.values()) {
            if (kind.shortString().equals(text)) {
                return kind;
            }
        }
        throw new IllegalArgumentException("unknown kind of change " + text + ": use +I, -U, +U or -D");
    }

    private static RowData convert(JsonNode row, RowType type) {
        JsonNode values = row.get("values");
        if (values.size() != type.getFieldCount()) {
            throw new IllegalArgumentException("the row " + values + " does not fit " + type);
        }
        var object = Runner.NODES.objectNode();
        for (int i = 0; i < values.size(); i++) {
            object.set(type.getFieldNames().get(i), values.get(i));
        }
        RowData data = (RowData) new JsonToRowDataConverters(false, false, TimestampFormat.SQL).createConverter(type).convert(object);
        data.setRowKind(kind(row));
        return data;
    }

    @Override
    public String factoryIdentifier() {
        return "rows";
    }

    @Override
    public Set<ConfigOption<?>> requiredOptions() {
        return Set.of();
    }

    @Override
    public Set<ConfigOption<?>> optionalOptions() {
        return Set.of();
    }

    @Override
    public DynamicTableSource createDynamicTableSource(Context context) {
        return new Source(context.getObjectIdentifier().getObjectName(),
                (RowType) context.getPhysicalRowDataType().getLogicalType(), context.getPrimaryKeyIndexes().length > 0, null);
    }

    static class Source implements ScanTableSource, LookupTableSource, SupportsWatermarkPushDown {
        final String table;
        final RowType type;
        final boolean keyed;
        WatermarkStrategy<RowData> watermarks;

        Source(String table, RowType type, boolean keyed, WatermarkStrategy<RowData> watermarks) {
            this.table = table;
            this.type = type;
            this.keyed = keyed;
            this.watermarks = watermarks;
        }

        @Override
        public ChangelogMode getChangelogMode() {
            boolean changes = false, before = false;
            for (JsonNode row : rows) {
                changes |= belongs(row, table) && kind(row) != RowKind.INSERT;
                before |= belongs(row, table) && kind(row) == RowKind.UPDATE_BEFORE;
            }
            return !changes ? ChangelogMode.insertOnly() : keyed && !before ? ChangelogMode.upsert() : ChangelogMode.all();
        }

        @Override
        public ScanRuntimeProvider getScanRuntimeProvider(ScanContext context) {
            return new DataStreamScanProvider() {
                @Override
                public DataStream<RowData> produceDataStream(ProviderContext provider, StreamExecutionEnvironment env) {
                    scans.add(table);
                    return env.addSource(new Scan(scans.size() - 1, type, watermarks), table, InternalTypeInfo.of(type));
                }

                @Override
                public boolean isBounded() {
                    return false;
                }
            };
        }

        @Override
        public LookupRuntimeProvider getLookupRuntimeProvider(LookupContext context) {
            return LookupFunctionProvider.of(new Lookup(table, type, context.getKeys()));
        }

        @Override
        public void applyWatermark(WatermarkStrategy<RowData> strategy) {
            watermarks = strategy;
        }

        @Override
        public DynamicTableSource copy() {
            return new Source(table, type, keyed, watermarks);
        }

        @Override
        public String asSummaryString() {
            return table;
        }
    }

    static class Scan implements SourceFunction<RowData> {
        final int scan;
        final RowType type;
        final WatermarkStrategy<RowData> watermarks;

        Scan(int scan, RowType type, WatermarkStrategy<RowData> watermarks) {
            this.scan = scan;
            this.type = type;
            this.watermarks = watermarks == null ? WatermarkStrategy.noWatermarks() : watermarks;
        }

        @Override
        public void run(SourceContext<RowData> context) throws Exception {
            Output output = new Output(context);
            WatermarkGenerator<RowData> generator = watermarks.createWatermarkGenerator(output);
            for (int r = 0; r < rows.size(); r++) {
                await(r * scans.size() + scan);
                if (belongs(rows.get(r), scans.get(scan))) {
                    if (lastScan >= 0 && lastScan != scan) {
                        drain();
                    }
                    lastScan = scan;
                    RowData row = convert(rows.get(r), type);
                    synchronized (context.getCheckpointLock()) {
                        context.collect(row);
                        generator.onEvent(row, Long.MIN_VALUE, output);
                        generator.onPeriodicEmit(output);
                    }
                }
                pass();
            }
            // The end of a scan is its last watermark, which must not overtake the rows of another scan.
            int end = rows.size() * scans.size();
            if (scan == 0 && needsCheckpoints()) {
                await(end);
                drain();
                pass();
            }
            await(needsCheckpoints() ? end + 1 : end);
        }

        @Override
        public void cancel() {} // Flink also interrupts the thread.
    }

    static class Output implements WatermarkOutput, WatermarkGeneratorSupplier.Context {
        final SourceFunction.SourceContext<RowData> context;
        long last = Long.MIN_VALUE;

        Output(SourceFunction.SourceContext<RowData> context) {
            this.context = context;
        }

        @Override
        public void emitWatermark(Watermark watermark) {
            if (watermark.getTimestamp() > last) {
                last = watermark.getTimestamp();
                context.emitWatermark(new org.apache.flink.streaming.api.watermark.Watermark(last));
            }
        }

        @Override
        public void markIdle() {}

        @Override
        public void markActive() {}

        @Override
        public MetricGroup getMetricGroup() {
            return new UnregisteredMetricsGroup();
        }

        @Override
        public RelativeClock getInputActivityClock() {
            return SystemClock.getInstance();
        }
    }

    /** Looks a key up among all rows of a table. */
    public static class Lookup extends LookupFunction {
        final String table;
        final RowType type;
        final int[][] keys;

        Lookup(String table, RowType type, int[][] keys) {
            this.table = table;
            this.type = type;
            this.keys = keys;
        }

        @Override
        public Collection<RowData> lookup(RowData key) {
            List<RowData> found = new ArrayList<>();
            for (JsonNode row : rows) {
                if (belongs(row, table) && matches(convert(row, type), key)) {
                    found.add(convert(row, type));
                }
            }
            return found;
        }

        private boolean matches(RowData row, RowData key) {
            for (int i = 0; i < keys.length; i++) {
                var field = type.getTypeAt(keys[i][0]).copy(true);
                if (!Objects.equals(RowData.createFieldGetter(field, keys[i][0]).getFieldOrNull(row),
                        RowData.createFieldGetter(field, i).getFieldOrNull(key))) {
                    return false;
                }
            }
            return true;
        }
    }
}
