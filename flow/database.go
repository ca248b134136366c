package flow

import (
	"strings"

	"github.com/weirstream/weir/connectors/mysql"
	"github.com/weirstream/weir/connectors/postgres"
	"github.com/weirstream/weir/stream"
)

// database are the settings of sources that are databases.
func database(kind string, more ...Setting) []Setting {
	return append([]Setting{
		{Name: "table", Type: Text, Doc: "a table: the rows that it has, then what becomes of them, which _change_type tells"},
		{Name: "tables", Type: List, Doc: "several, read together. Rows tell theirs in _table"},
		{Name: "query", Type: Text, Doc: "a SELECT instead, whose rows are read once, or by growing"},
		{Name: "connection", Type: Text, Doc: "connection of the cluster's configuration, connections." + kind + ".NAME; default by default"},
		{Name: "growing", Type: Text, Doc: "a column that is greater in each new or changed row, such as id or updated_at: rows are found by it, without the database's log, and deleted ones are not seen"},
		{Name: "every", Type: Span, Doc: "how often rows are looked for by growing; 5s by default"},
		{Name: "start", Type: Choice, Choices: []string{"beginning", "now"}, Doc: "where a new flow begins to read; beginning by default: with the rows that there are"},
		{Name: "until_end", Type: Switch, Doc: "end with the rows that there are at the start"},
	}, more...)
}

// tablesOf returns the tables that a source which is a database reads, none for a query.
func (s *Settings) tablesOf() []string {
	var named []string
	for _, n := range []string{"table", "tables", "query"} {
		if s.Has(n) {
			named = append(named, n)
		}
	}
	switch {
	case len(named) == 0:
		s.Fault("", "name what is read: table: orders, tables: [orders, lines], or query: SELECT ...")
	case len(named) > 1:
		s.Fault(named[1], "%s and %s exclude each other", named[0], named[1])
	case s.Has("growing") && len(s.List("tables")) > 1:
		s.Fault("growing", "an incremental column (growing) applies to one table: name one, or remove growing")
	case s.Has("table"):
		return []string{s.Text("table")}
	}
	return s.List("tables")
}

// rowsOf declares the source that the settings describe.
func (s *Settings) rowsOf(kind string) stream.Source[[]byte] {
	o := map[string]string{}
	if tables := s.tablesOf(); tables != nil {
		o["tables"] = strings.Join(tables, ",")
	}
	for _, name := range []string{"query", "connection", "growing", "every", "slot", "publication", "unlogged_changes"} {
		if s.Has(name) {
			o[name] = s.Text(name)
		}
	}
	if s.Text("start") == "now" {
		o["start"] = "now"
	}
	if s.Switch("until_end") {
		o["once"] = "true"
	}
	return stream.Source[[]byte]{Kind: kind, Options: o, Codec: stream.Raw()}
}

// databaseSink writes to tables of a kind of database.
func databaseSink(kind, name string) Sink {
	return Sink{
		Name: kind, Doc: "a table of " + name + ", exactly once", upsertBy: "key", Typed: true, Refuses: true, Sends: true,
		Once: true, Why: "the rows of a checkpoint come in one transaction, which notes the checkpoint in the table weir_epochs",
		Settings: []Setting{
			{Name: "table", Type: Text, Required: true, Doc: "a table that there is, with the columns of the rows"},
			{Name: "connection", Type: Text, Doc: "connection of the cluster's configuration, connections." + kind + ".NAME; default by default"},
			{Name: "key", Type: List, Doc: "columns of its primary or a unique key: a row changes the one that has its key; without it rows are added"},
		},
		Open: func(s *Settings) stream.Sink {
			s.Column("key")
			var columns []string
			for _, f := range s.Rows().Fields {
				columns = append(columns, f.Name)
			}
			o := map[string]string{"table": s.Text("table"), "columns": strings.Join(columns, ",")}
			if s.Has("connection") {
				o["connection"] = s.Text("connection")
			}
			if s.Has("key") {
				o["key"] = strings.Join(s.List("key"), ",")
			}
			return stream.Sink{Kind: kind, Options: o, Format: "json"}
		},
	}
}

var postgresSource = Source{
	Name: "postgres", Doc: "PostgreSQL tables and their changes (change data capture)", Timed: true, Tables: true,
	Once: true, Why: "checkpoints hold the position in the database's log and never split a transaction. The server keeps the log while the flow is stopped; when you remove the flow, drop its slot: SELECT pg_drop_replication_slot('weir_FLOW_SOURCE')",
	Settings: database("postgres",
		Setting{Name: "slot", Type: Text, Doc: "name of the replication slot; weir_FLOW_SOURCE by default"},
		Setting{Name: "publication", Type: Text, Doc: "one that has the tables already, for a user who may not make one"},
	),
	Open: func(s *Settings) stream.Source[[]byte] { return s.rowsOf(postgres.Kind) },
}

var mysqlSource = Source{
	Name: "mysql", Doc: "MySQL or MariaDB tables and their changes (change data capture)", Timed: true, Tables: true,
	Once: true, Why: "checkpoints hold the transactions of the database's log that were read, and never come within one. A flow may be stopped for as long as the server keeps its log (binlog_expire_logs_seconds)",
	Settings: database("mysql",
		Setting{Name: "unlogged_changes", Type: Choice, Choices: []string{"snapshot", "stop", "ignore"}, Doc: "what happens when rows change without appearing in the binary log, as with a foreign key cascade or a dropped partition; snapshot by default in a mirror, otherwise stop"},
	),
	Open: func(s *Settings) stream.Source[[]byte] { return s.rowsOf(mysql.Kind) },
}
