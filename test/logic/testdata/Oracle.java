import static java.nio.charset.StandardCharsets.UTF_8;
import static scala.jdk.javaapi.CollectionConverters.asJava;
import static scala.jdk.javaapi.CollectionConverters.asScala;

import com.fasterxml.jackson.core.io.NumberOutput;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoUnit;
import java.util.*;
import org.apache.spark.SparkThrowable;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.catalyst.expressions.Literal;
import org.apache.spark.sql.catalyst.plans.logical.*;
import org.apache.spark.sql.catalyst.util.ArrayData;
import org.apache.spark.sql.catalyst.util.MapData;
import org.apache.spark.sql.classic.Dataset;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.execution.QueryExecution;
import org.apache.spark.sql.types.*;
import org.apache.spark.unsafe.types.UTF8String;

/**
 * Answers queries with real Spark. Each line of the standard input is a request in JSON, and gets one line of output.
 * A request holds all that its answer depends on, so answers can be cached. The Go side is in oracle.go.
 */
public class Oracle {
  static final SparkSession root = SparkSession.builder().master("local[1]")
      .config("spark.ui.enabled", "false")
      .config("spark.driver.bindAddress", "127.0.0.1")
      .config("spark.driver.host", "127.0.0.1")
      .config("spark.log.level", "OFF")
      .config("spark.sql.session.timeZone", "UTC")
      // The other settings only save CPU time on tiny inputs.
      .config("spark.buffer.pageSize", "256k")
      .config("spark.broadcast.blockSize", "64k")
      .config("spark.broadcast.compress", "false")
      .config("spark.shuffle.compress", "false")
      .config("spark.sql.artifact.isolation.enabled", "false")
      .config("spark.sql.autoBroadcastJoinThreshold", "-1")
      .config("spark.sql.shuffle.partitions", "1")
      .config("spark.sql.adaptive.enabled", "false")
      .config("spark.sql.codegen.wholeStage", "false")
      .config("spark.sql.codegen.factoryMode", "NO_CODEGEN")
      .getOrCreate();
  static final Map<JsonNode, SparkSession> sessions = new HashMap<>();
  static final Map<String, LocalRelation> tables = new HashMap<>();

  public static void main(String[] args) throws Exception {
    var in = new BufferedReader(new InputStreamReader(System.in, UTF_8));
    var out = System.out;
    System.setOut(System.err);
    var json = new ObjectMapper();
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      out.write(json.writeValueAsBytes(answer((ObjectNode) json.readTree(line))));
      out.println();
    }
    root.stop();
  }

  static Map<String, Object> answer(ObjectNode request) {
    var answer = new LinkedHashMap<String, Object>();
    String sql = request.remove("sql").asText();
    String phase = "setup";
    try {
      SparkSession spark = sessions.computeIfAbsent(request, Oracle::newSession);
      SparkSession.setActiveSession(spark);
      phase = "analysis";
      QueryExecution query = spark.sql(sql).queryExecution();
      if (query.analyzed() instanceof Command) {
        sessions.remove(request);
      }
      StructType schema = query.analyzed().schema();
      answer.put("columns", Arrays.stream(schema.fields())
          .map(f -> Map.of("name", f.name(), "type", f.dataType().catalogString(), "notNull", !f.nullable()))
          .toList());
      phase = "row";
      if (!request.path("analyzeOnly").asBoolean()) {
        answer.put("rows", rows(query, schema, request.path("perRow").asBoolean()));
      }
    } catch (Exception | AssertionError | StackOverflowError | OutOfMemoryError e) {
      answer.put("phase", phase);
      answer.put("error", condition(e));
      answer.put("message", String.valueOf(e.getMessage()).strip().split("\n")[0]);
    }
    return answer;
  }

  static String condition(Throwable e) {
    return e instanceof SparkThrowable s && s.getCondition() != null ? s.getCondition() : e.getClass().getSimpleName();
  }

  static SparkSession newSession(JsonNode request) {
    SparkSession spark = root.newSession();
    spark.conf().set("spark.sql.ansi.enabled", !request.path("nonANSI").asBoolean());
    spark.conf().set("spark.sql.session.timeZone", request.path("zone").asText("UTC"));
    for (var table : request.path("tables").properties()) {
      LocalRelation rows = tables.computeIfAbsent(table.getValue().asText(), Oracle::newTable);
      Dataset.ofRows(spark, rows).createOrReplaceTempView(table.getKey());
    }
    request.path("setup").forEach(statement -> spark.sql(statement.asText()));
    return spark;
  }

  /** Computes a table in ANSI mode and UTC. Its columns are nullable, as those of a stored table are. */
  static LocalRelation newTable(String sql) {
    SparkSession.setActiveSession(root);
    QueryExecution query = root.sql(sql).queryExecution();
    var columns = LocalRelation$.MODULE$.apply(query.analyzed().schema().asNullable()).output();
    return new LocalRelation(columns, asScala(collect(query)).toList(), false, scala.Option.empty());
  }

  /** Runs a query. It starts no job if the optimizer has computed the rows. */
  static List<InternalRow> collect(QueryExecution query) {
    LogicalPlan plan = query.optimizedPlan();
    if (plan instanceof Project project && project.child() instanceof OneRowRelation) {
      plan = projectRow(project, project.child(), InternalRow.empty());
    }
    return plan instanceof LocalRelation local ? asJava(local.data()) : List.of(query.executedPlan().executeCollect());
  }

  /** Returns the cells of each row. With perRow, a row for which a projection fails is the one cell !CONDITION. */
  static List<List<String>> rows(QueryExecution query, StructType schema, boolean perRow) {
    try {
      return collect(query).stream().map(row -> cells(row, schema)).toList();
    } catch (Exception e) {
      if (!(perRow && query.analyzed() instanceof Project p && optimize(p.child()) instanceof LocalRelation table)) {
        throw e;
      }
      var rows = new ArrayList<List<String>>();
      for (InternalRow row : asJava(table.data())) {
        LogicalPlan computed;
        try {
          computed = projectRow(p, table, row);
        } catch (Exception failure) {
          rows.add(List.of("!" + condition(failure)));
          continue;
        }
        if (!(computed instanceof LocalRelation local)) {
          throw e;
        }
        rows.add(cells(local.data().head(), schema));
      }
      return rows;
    }
  }

  static LogicalPlan projectRow(Project project, LogicalPlan input, InternalRow row) {
    var one = new LocalRelation(input.output(), asScala(List.of(row)).toList(), false, scala.Option.empty());
    return optimize(new Project(project.projectList(), one));
  }

  static LogicalPlan optimize(LogicalPlan plan) {
    return SparkSession.active().sessionState().optimizer().execute(plan);
  }

  static List<String> cells(InternalRow row, StructType struct) {
    var cells = new ArrayList<String>();
    for (int i = 0; i < struct.size(); i++) {
      DataType type = struct.fields()[i].dataType();
      cells.add(cell(row.isNullAt(i) ? null : row.get(i, type), type));
    }
    return cells;
  }

  static List<String> elements(ArrayData array, DataType type) {
    var cells = new ArrayList<String>();
    for (int i = 0; i < array.numElements(); i++) {
      cells.add(cell(array.isNullAt(i) ? null : array.get(i, type), type));
    }
    return cells;
  }

  /** Formats a value as Cell in cells.go does. */
  static String cell(Object value, DataType type) {
    if (value == null) {
      return "NULL";
    } else if (type instanceof StructType struct) {
      return "(" + String.join(", ", cells((InternalRow) value, struct)) + ")";
    } else if (type instanceof ArrayType array) {
      return elements((ArrayData) value, array.elementType()).toString();
    } else if (type instanceof MapType map && value instanceof MapData data) {
      var values = elements(data.valueArray(), map.valueType()).iterator();
      var entries = new StringJoiner(", ", "{", "}");
      elements(data.keyArray(), map.keyType()).forEach(key -> entries.add(key + ": " + values.next()));
      return entries.toString();
    } else if (type instanceof AnsiIntervalType || type instanceof TimeType) {
      return quote(new Literal(value, type).sql());
    } else if (type instanceof DateType) {
      return LocalDate.ofEpochDay((Integer) value).toString();
    } else if (type instanceof TimestampType || type instanceof TimestampNTZType) {
      LocalDateTime time = LocalDate.EPOCH.atStartOfDay().plus((Long) value, ChronoUnit.MICROS);
      return DateTimeFormatter.ISO_LOCAL_DATE_TIME.format(time) + (type instanceof TimestampType ? "Z" : "");
    } else if (value instanceof Decimal decimal) {
      return decimal.toJavaBigDecimal().setScale(((DecimalType) type).scale()).toPlainString();
    } else if (value instanceof Double number) {
      return NumberOutput.toString(number.doubleValue(), true);
    } else if (value instanceof Float number) {
      return NumberOutput.toString(number.floatValue(), true);
    } else if (value instanceof UTF8String text && !text.isValid()) {
      return cell(text.getBytes(), type);
    } else if (value instanceof byte[] bytes) {
      return "x'" + HexFormat.of().formatHex(bytes) + "'";
    }
    return value instanceof Number || value instanceof Boolean ? value.toString() : quote(value.toString());
  }

  static String quote(String text) {
    var quoted = new StringBuilder("\"");
    for (char c : text.toCharArray()) {
      if (c == '"' || c == '\\') {
        quoted.append('\\');
      }
      quoted.append(c < ' ' || c == '|' || c == 0x7f ? String.format("\\x%02x", (int) c) : c);
    }
    return quoted + "\"";
  }
}
