import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.management.ManagementFactory;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.MessageDigest;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.HexFormat;
import java.util.Map;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.LongAdder;
import org.apache.flink.api.common.JobID;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.DeserializationFeature;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.JsonNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.ObjectMapper;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.node.ArrayNode;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.node.JsonNodeFactory;
import org.apache.flink.shaded.jackson2.com.fasterxml.jackson.databind.node.ObjectNode;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.sink.legacy.SinkFunction;
import org.apache.flink.table.api.Table;
import org.apache.flink.table.api.bridge.java.StreamStatementSet;
import org.apache.flink.table.api.bridge.java.StreamTableEnvironment;
import org.apache.flink.table.api.internal.TableEnvironmentInternal;
import org.apache.flink.table.catalog.Column;
import org.apache.flink.table.operations.ModifyOperation;
import org.apache.flink.table.operations.Operation;
import org.apache.flink.table.operations.QueryOperation;
import org.apache.flink.table.operations.command.SetOperation;
import org.apache.flink.types.Row;

/** Runs the scripts on standard input one after another, on one cluster inside this process. */
public class Runner {
    static final JsonNodeFactory NODES = JsonNodeFactory.withExactBigDecimals(true);
    static final ObjectMapper JSON =
            new ObjectMapper().setNodeFactory(NODES).enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS);
    static final DateTimeFormatter TIMESTAMP = DateTimeFormatter.ofPattern("uuuu-MM-dd HH:mm:ss.SSSSSS");

    static MiniCluster cluster;
    static volatile JobID job;
    static volatile ArrayNode changes;

    public static void main(String[] args) throws Exception {
        PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        System.setOut(System.err); // The print connector must not write between the results.
        Configuration config = new Configuration();
        for (String key : new String[] {"rest.address", "rest.bind-address", "jobmanager.rpc.address",
                "jobmanager.bind-host", "taskmanager.host", "taskmanager.bind-host"}) {
            config.setString(key, "127.0.0.1");
        }
        config.setString("rest.bind-port", "0");
        config.setString("heartbeat.timeout", "1 h");
        config.setString("pekko.ask.timeout", "10 min");
        config.setString("taskmanager.memory.network.min", "128m");
        config.setString("taskmanager.memory.network.max", "128m");
        config.setString("taskmanager.memory.managed.size", System.getenv().getOrDefault("WEIR_FLINK_MANAGED", "512m"));
        // RocksDB gets each slot's share of the managed memory, so unused slots would waste it.
        int slots = Integer.parseInt(System.getenv().getOrDefault("WEIR_FLINK_SLOTS", "1"));
        cluster = new MiniCluster(new MiniClusterConfiguration.Builder()
                .setConfiguration(config).setCommonBindAddress("127.0.0.1").setNumSlotsPerTaskManager(slots).build());
        cluster.start();

        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = in.readLine()) != null; ) {
            ObjectNode result = NODES.objectNode();
            try {
                run(JSON.readTree(line), result);
            } catch (Exception | AssertionError | LinkageError | StackOverflowError e) {
                result.remove("changes");
                result.put("error", describe(e));
            }
            out.println(JSON.writeValueAsString(result));
        }
        Runtime.getRuntime().halt(0);
    }

    static void run(JsonNode script, ObjectNode result) throws Exception {
        Configuration config = new Configuration();
        config.setString("parallelism.default", Integer.toString(Math.max(1, script.path("parallelism").asInt())));
        config.setString("restart-strategy.type", "none");
        config.setString("table.local-time-zone", "UTC");
        if (script.has("checkpointNanos")) {
            config.setString("state.backend.type", script.path("backend").asText("rocksdb"));
            config.setString("execution.checkpointing.incremental", "true");
            config.setString("execution.checkpointing.interval", script.get("checkpointNanos").asLong() / 1_000_000 + " ms");
            config.setString("execution.checkpointing.dir", Files.createTempDirectory("checkpoints").toUri().toString());
            System.gc(); // A measured job does not pay for the state of the one before.
        }
        Digest.ROWS.reset();
        Digest.SUM.reset();
        RowsConnector.reset(script.path("rows"));
        StreamExecutionEnvironment env = new StreamExecutionEnvironment(config);
        StreamTableEnvironment tables = StreamTableEnvironment.create(env);
        StreamStatementSet inserts = null;
        for (JsonNode statement : script.get("statements")) {
            String sql = statement.asText();
            Operation operation = ((TableEnvironmentInternal) tables).getParser().parse(sql).get(0);
            if (operation instanceof SetOperation set) {
                tables.getConfig().set(set.getKey().orElseThrow(), set.getValue().orElseThrow());
            } else if (operation instanceof QueryOperation && script.has("digest")) {
                String[] columns = JSON.treeToValue(script.get("digest"), String[].class);
                tables.toChangelogStream(tables.sqlQuery(sql)).addSink(new Digest(columns));
            } else if (operation instanceof QueryOperation) {
                collect(tables, tables.sqlQuery(sql), result);
            } else if (operation instanceof ModifyOperation) {
                inserts = (inserts == null ? tables.createStatementSet() : inserts).addInsertSql(sql);
            } else {
                tables.executeSql(sql);
            }
        }
        if (inserts != null) {
            inserts.attachAsDataStream();
        }
        if (RowsConnector.needsCheckpoints()) {
            env.enableCheckpointing(TimeUnit.DAYS.toMillis(365));
        }
        execute(env.getStreamGraph().getJobGraph(), script.path("timeoutNanos").asLong(TimeUnit.MINUTES.toNanos(5)), result);
        if (script.has("digest")) {
            result.putObject("digest").put("rows", Digest.ROWS.sum()).put("sum", Digest.SUM.sum());
        }
    }

    static void collect(StreamTableEnvironment tables, Table query, ObjectNode result) {
        if (result.has("columns")) {
            throw new IllegalArgumentException("a script can have only one query");
        }
        ArrayNode columns = result.putArray("columns");
        for (Column column : query.getResolvedSchema().getColumns()) {
            columns.addObject().put("name", column.getName())
                    .put("type", column.getDataType().getLogicalType().copy(true).asSummaryString());
        }
        changes = result.putArray("changes");
        tables.toChangelogStream(query).addSink(new Collector()).setParallelism(1);
    }

    static void execute(JobGraph graph, long timeoutNanos, ObjectNode result) throws Exception {
        var system = (com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean();
        long cpu = system.getProcessCpuTime(), wall = System.nanoTime();
        job = graph.getJobID();
        cluster.submitJob(graph).get();
        try {
            cluster.requestJobResult(job).get(timeoutNanos, TimeUnit.NANOSECONDS).toJobExecutionResult(Runner.class.getClassLoader());
        } catch (TimeoutException e) {
            result.put("timedOut", true);
        }
        result.put("cpuNanos", system.getProcessCpuTime() - cpu).put("wallNanos", System.nanoTime() - wall);
        if (result.has("timedOut")) {
            cancel();
            throw new TimeoutException("the job did not end in time");
        }
    }

    /** Ends the job, or else the process, because the next job would get no slot. */
    static void cancel() throws Exception {
        cluster.cancelJob(job); // This fails if the job has just ended.
        try {
            cluster.requestJobResult(job).get(2, TimeUnit.MINUTES);
        } catch (TimeoutException e) {
            System.err.println("the job did not end in time, and cannot be cancelled");
            Runtime.getRuntime().halt(1);
        }
    }

    /** Returns the first line of the innermost cause that has a message. */
    static String describe(Throwable e) {
        String text = e + " at " + java.util.Arrays.stream(e.getStackTrace()).limit(2).toList();
        for (; e != null; e = e.getCause()) {
            if (e.getMessage() != null) {
                text = e.getMessage();
            }
        }
        return text.lines().findFirst().orElse("failed");
    }

    static JsonNode value(Object v) {
        if (v == null) {
            return NODES.nullNode();
        } else if (v instanceof Boolean b) {
            return NODES.booleanNode(b);
        } else if (v instanceof BigDecimal d) {
            return NODES.textNode(d.toPlainString());
        } else if (v instanceof LocalDateTime t) {
            return NODES.textNode(TIMESTAMP.format(t));
        } else if (v instanceof Instant t) {
            return value(LocalDateTime.ofInstant(t, ZoneOffset.UTC));
        } else if (v instanceof byte[] bytes) {
            return NODES.textNode(HexFormat.of().formatHex(bytes));
        } else if (v instanceof Row row) {
            ArrayNode fields = NODES.arrayNode();
            for (int i = 0; i < row.getArity(); i++) {
                fields.add(value(row.getField(i)));
            }
            return fields;
        } else if (v.getClass().isArray()) {
            ArrayNode elements = NODES.arrayNode();
            for (int i = 0; i < java.lang.reflect.Array.getLength(v); i++) {
                elements.add(value(java.lang.reflect.Array.get(v, i)));
            }
            return elements;
        } else if (v instanceof Map<?, ?> map) {
            Map<String, JsonNode> entries = new TreeMap<>();
            map.forEach((key, value) -> entries.put(value(key).asText(), value(value)));
            return NODES.objectNode().setAll(entries);
        }
        return NODES.textNode(v.toString());
    }

    /** Computes the Digest of the Go package. A retraction subtracts what its row has added. */
    static class Digest implements SinkFunction<Row> {
        static final LongAdder ROWS = new LongAdder(), SUM = new LongAdder();
        final String[] columns;

        Digest(String[] columns) {
            this.columns = columns;
        }

        @Override
        public void invoke(Row row, Context context) throws Exception {
            StringJoiner text = new StringJoiner("\0");
            for (String column : columns) {
                Object field = row.getField(column);
                text.add(field == null ? "\1" : value(field).asText());
            }
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(text.toString().getBytes(StandardCharsets.UTF_8));
            long sign = row.getKind().shortString().startsWith("+") ? 1 : -1;
            ROWS.add(sign);
            SUM.add(sign * ByteBuffer.wrap(hash).getLong());
        }
    }

    static class Collector implements SinkFunction<Row> {
        @Override
        public void invoke(Row row, Context context) {
            changes.addObject().put("kind", row.getKind().shortString()).set("values", value(row));
        }
    }
}
