import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.spark.SparkThrowable;
import org.apache.spark.sql.catalyst.InternalRow;
import org.apache.spark.sql.catalyst.expressions.Literal;
import org.apache.spark.sql.catalyst.plans.logical.LocalRelation;
import org.apache.spark.sql.catalyst.plans.logical.LogicalPlan;
import org.apache.spark.sql.catalyst.plans.logical.Project;
import org.apache.spark.sql.catalyst.util.ArrayData;
import org.apache.spark.sql.catalyst.util.MapData;
import org.apache.spark.sql.classic.SparkSession;
import org.apache.spark.sql.execution.QueryExecution;
import org.apache.spark.sql.types.*;
import scala.jdk.javaapi.CollectionConverters;

/** Runs each line of the standard input in Spark, and prints its answer as a line of JSON. See answer in oracle_test.go. */
public class Oracle {
  static final SparkSession spark = SparkSession.builder().master("local[1]")
      .config("spark.ui.enabled", "false")
      .config("spark.driver.bindAddress", "127.0.0.1")
      .config("spark.driver.host", "127.0.0.1")
      .config("spark.log.level", "OFF")
      .config("spark.sql.session.timeZone", "UTC")
      .config("spark.sql.shuffle.partitions", "1")
      .config("spark.sql.adaptive.enabled", "false")
      .config("spark.sql.codegen.wholeStage", "false")
      .config("spark.sql.codegen.factoryMode", "NO_CODEGEN")
      .config("spark.sql.legacy.storeAnalyzedPlanForView", "true")
      .getOrCreate();

  public static void main(String[] args) throws Exception {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var json = new ObjectMapper();
    for (String sql = in.readLine(); sql != null; sql = in.readLine()) {
      System.out.write(json.writeValueAsBytes(answer(sql)));
      System.out.println();
    }
    spark.stop();
  }

  static Map<String, Object> answer(String sql) {
    var answer = new LinkedHashMap<String, Object>();
    answer.put("sql", sql);
    try {
      QueryExecution query = spark.sql(sql).queryExecution();
      StructType schema = query.analyzed().schema();
      answer.put("names", Arrays.stream(schema.fieldNames()).map(n -> n.matches("\\w+") ? n : "").toList());
      answer.put("types", Arrays.stream(schema.fields()).map(f -> f.dataType().sql()).toList());
      answer.put("rows", rows(query).stream().map(row -> plain(row, schema)).toList());
    } catch (Exception | AssertionError | OutOfMemoryError e) {
      answer.put("error", e instanceof SparkThrowable s && s.getCondition() != null ? s.getCondition() : e.getClass().getName());
    }
    return answer;
  }

  /** Returns the rows of a query. A projection that fails is repeated for each row, and has null where it fails. */
  static List<InternalRow> rows(QueryExecution query) {
    try {
      if (query.optimizedPlan() instanceof LocalRelation computed) {
        return CollectionConverters.asJava(computed.data());
      }
      return Arrays.asList(query.executedPlan().executeCollect());
    } catch (Exception e) {
      if (!(query.analyzed() instanceof Project project && optimized(project.child()) instanceof LocalRelation table)) {
        throw e;
      }
      var rows = new ArrayList<InternalRow>();
      for (InternalRow row : CollectionConverters.asJava(table.data())) {
        var one = new LocalRelation(table.output(), CollectionConverters.asScala(List.of(row)).toList(), false, scala.Option.empty());
        LogicalPlan computed;
        try {
          computed = optimized(new Project(project.projectList(), one));
        } catch (Exception failure) {
          rows.add(null);
          continue;
        }
        rows.add(((LocalRelation) computed).data().head());
      }
      return rows;
    }
  }

  static LogicalPlan optimized(LogicalPlan plan) {
    return spark.sessionState().optimizer().execute(plan);
  }

  /** Returns null, a string or a list. Dates are days, timestamps are microseconds, and a map is its keys and its values. */
  static Object plain(Object value, DataType type) {
    var parts = new ArrayList<Object>();
    if (value == null) {
      return null;
    } else if (type instanceof StructType struct && value instanceof InternalRow row) {
      for (int i = 0; i < row.numFields(); i++) {
        DataType field = struct.fields()[i].dataType();
        parts.add(row.isNullAt(i) ? null : plain(row.get(i, field), field));
      }
    } else if (type instanceof ArrayType array && value instanceof ArrayData data) {
      for (int i = 0; i < data.numElements(); i++) {
        parts.add(data.isNullAt(i) ? null : plain(data.get(i, array.elementType()), array.elementType()));
      }
    } else if (type instanceof MapType map && value instanceof MapData data) {
      parts.add(plain(data.keyArray(), new ArrayType(map.keyType(), false)));
      parts.add(plain(data.valueArray(), new ArrayType(map.valueType(), true)));
    } else if (type instanceof DayTimeIntervalType || type instanceof YearMonthIntervalType) {
      return new Literal(value, type).sql();
    } else if (value instanceof Decimal decimal) {
      return decimal.toJavaBigDecimal().setScale(((DecimalType) type).scale()).toPlainString();
    } else {
      return value instanceof byte[] bytes ? HexFormat.of().formatHex(bytes) : value.toString();
    }
    return parts;
  }
}
