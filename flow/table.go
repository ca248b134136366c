package flow

import (
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream"
)

// A Source is something that flows read: a connector that gives records as bytes, each a JSON
// object.
type Source struct {
	Name, Doc string
	Settings  []Setting
	Timed     bool                   // records have a time of their own
	Ticks     bool                   // they are read, or come, at a time that is told
	Asks      bool                   // a server, which may not answer
	Refuses   bool                   // the connector has the option bad_records
	Tables    bool                   // it is a database, whose tables can be kept as they are
	Plain     func(s *Settings) bool // records are lines of text; nil: they never are
	Once      bool                   // each record is read exactly once
	Why       string
	Open      func(s *Settings) stream.Source[[]byte]
}

// common are the settings of every source.
var common = append([]Setting{
	{Name: "fields", Type: Fields, Doc: "types of fields, such as {sku: string, price: \"decimal(10,2)\"}; one that ends in ? may be missing or null. Other fields are what the JSON has"},
}, timeSettings...)

// Sources are what flows read from.
var Sources = []Source{
	{
		Name: "kafka", Doc: "records of a topic", Plain: (*Settings).asText, Timed: true, Refuses: true,
		Once: true, Why: "checkpoints hold the offsets",
		Settings: []Setting{
			{Name: "topic", Type: List, Required: true, Doc: "the topic, or several"},
			bodySetting,
			{Name: "connection", Type: Text, Doc: "connection of the cluster's configuration; default by default"},
			{Name: "start", Type: Choice, Choices: []string{"earliest", "latest"}, Doc: "where a new flow begins to read; earliest by default"},
			{Name: "until_end", Type: Switch, Doc: "end when what is there at the start has been read"},
		},
		Open: func(s *Settings) stream.Source[[]byte] {
			var o []kafka.SourceOption
			if s.Has("connection") {
				o = append(o, kafka.Connection(s.Text("connection")))
			}
			if s.Text("start") == "latest" {
				o = append(o, kafka.Start(kafka.Latest()))
			}
			if s.Switch("until_end") {
				o = append(o, kafka.End(kafka.Latest()))
			}
			return kafka.Topics(s.List("topic"), stream.Raw(), o...)
		},
	},
	deltaSource,
	filesSource,
	tailSource,
	httpSource,
	webhookSource,
	syslogSource,
	linesSource,
	execSource,
	redisSource,
	mqttSource,
	postgresSource,
	mysqlSource,
}

// A Sink is something that flows write to.
type Sink struct {
	Name, Doc string
	Settings  []Setting
	Typed     bool // its columns need a type each
	Refuses   bool // the connector has the option bad_records
	Sends     bool // the other side judges rows when their checkpoint is complete
	Once      bool // each row arrives exactly once
	Why       string
	Open      func(s *Settings) stream.Sink // Settings.Rows are its columns

	upsertBy string // the setting with which a row replaces an earlier one; "": there is none
}

// Sinks are what flows write to.
var Sinks = []Sink{
	{
		Name: "kafka", Doc: "a topic, one JSON object per record, exactly once", Refuses: true,
		Once: true, Why: "rows are in transactions, which end with their checkpoint: readers need isolation.level=read_committed",
		Settings: []Setting{
			{Name: "topic", Type: Text, Required: true, Doc: "the topic"},
			{Name: "connection", Type: Text, Doc: "connection of the cluster's configuration; default by default"},
			{Name: "key", Type: Text, Doc: "the column whose value is the record's key"},
			{Name: "value", Type: Text, Doc: "the column whose text is the record, as it is; without it the record is the row as JSON"},
		},
		Open: func(s *Settings) stream.Sink {
			var o []kafka.SinkOption
			if s.Has("connection") {
				o = append(o, kafka.Connection(s.Text("connection")))
			}
			if s.Has("key") {
				o = append(o, kafka.KeyBytes(keyOf(s.Column("key"))))
			}
			if s.Has("value") {
				o = append(o, kafka.Value(textOf(s.Column("value"))))
			}
			return kafka.To(s.Text("topic"), o...)
		},
	},
	{
		Name: "delta", Doc: "a Delta table, exactly once; it is created if it does not exist", upsertBy: "key", Typed: true, Refuses: true,
		Once: true, Why: "each checkpoint commits one table version, which records the checkpoint's number",
		Settings: []Setting{
			{Name: "table", Type: Text, Required: true, Doc: "its name as in SQL, such as bronze.orders, its path below the cluster's lake, or a URL. Rows that come from a database without a step between keep it as it is there; {table} is its name then"},
			{Name: "key", Type: List, Doc: "keep one row for each value of these columns, the newest by newest_by; without it rows are appended"},
			{Name: "newest_by", Type: Text, Doc: "the column that grows when a row changes, such as its time"},
			{Name: "partition_by", Type: List, Doc: "partition columns of a new table"},
			{Name: "add_columns", Type: Switch, Doc: "add columns that the table lacks; false by default"},
		},
		Open: func(s *Settings) stream.Sink {
			var o []delta.Option
			for _, list := range []string{"key", "newest_by", "partition_by"} {
				s.Column(list)
			}
			switch {
			case s.Has("key") && s.Has("newest_by"):
				o = append(o, delta.Upsert(s.Text("newest_by"), s.List("key")...))
			case s.Has("key"):
				s.Fault("key", "key needs newest_by, the column that tells which of two rows is newer")
			case s.Has("newest_by"):
				s.Fault("newest_by", "newest_by needs key, the columns that tell rows from each other")
			}
			if s.Has("partition_by") {
				o = append(o, delta.PartitionBy(s.List("partition_by")...))
			}
			if s.Switch("add_columns") {
				o = append(o, delta.MergeSchema())
			}
			text, err := tableSchema(s.Rows()).MarshalJSON()
			if err != nil {
				s.Fault("", "%v", err)
			}
			to := delta.Table(s.Text("table"), append(o, delta.Columns(string(text)))...)
			if strings.Contains(s.Text("table"), ".") && !strings.Contains(s.Text("table"), "/") {
				to.Options["named"] = "true"
			}
			return to
		},
	},
	filesSink,
	httpSink,
	redisSink,
	mqttSink,
	searchSink,
	databaseSink(postgres.Kind, "PostgreSQL"),
	databaseSink(mysql.Kind, "MySQL or MariaDB"),
	{
		Name: "console", Doc: "the standard output of the process that runs the flow, to look at rows",
		Why: "rows are printed as they arrive, and are printed again after a failure",
		Open: func(*Settings) stream.Sink {
			return stream.Sink{Kind: "console", Format: "json", Driver: console{}}
		},
	},
}

// tableSchema is the schema of a table for rows: all columns may be null, so that a later
// version of the flow may leave some out.
func tableSchema(rows *column.Schema) *column.Schema {
	out := &column.Schema{}
	for _, f := range rows.Fields {
		out.Fields = append(out.Fields, column.Col(f.Name, f.Type))
	}
	return out
}

// keyOf returns the text of a column, nil for null.
func keyOf(i int) func(Row) []byte {
	return func(r Row) []byte {
		if v := r.Value(i); v.Kind != column.NullScalar {
			return []byte(v.Text())
		}
		return nil
	}
}

// textOf returns the text of a column as keyOf does, and that of lines without a copy.
func textOf(i int) func(Row) []byte {
	other := keyOf(i)
	return func(r Row) []byte {
		if v := r.Batch.Columns[i]; v.Type.Kind == column.KindString && !v.Null(int(r.At)) {
			return v.Bytes(int(r.At))
		}
		return other(r)
	}
}

// Rows are the columns of the rows that a sink gets.
func (s *Settings) Rows() *column.Schema { return s.in.schema }

// Column returns the number of the column that a setting of a sink names, the first of
// several. One that rows do not have is a fault.
func (s *Settings) Column(name string) int {
	first := 0
	for k, col := range s.List(name) {
		if i := s.column(name, col); k == 0 {
			first = max(i, 0)
		}
	}
	return first
}

func (s *Settings) column(setting, col string) int {
	i := s.in.schema.Index(col)
	switch {
	case i >= 0:
	case s.in.inside:
		s.Fault(setting, "the rows are JSON as it came: add a step select, which makes the column %s", col)
	case s.in.origin != nil:
		s.in.origin.ask(col, false)
		s.c.again = true
	default:
		s.c.noColumn(s.nodes[setting], col, s.in)
	}
	return i
}
