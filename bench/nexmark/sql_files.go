package nexmark

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
)

const rowsFile = "rows.json"

// WriteJSON writes the first n events and the side input as JSON lines: one file for each table, in a folder of its
// name. Times are cut to milliseconds, which is all that a watermark of Flink takes.
func WriteJSON(g *Generator, n int64, folder string) error {
	side := SideInput()
	err := writeLines(folder, sideTable, int64(len(side)), func(line []byte, i int64) []byte {
		return fmt.Appendf(line, "{\"key\":%d,\"value\":%q}\n", i, side[i])
	})
	for _, t := range eventTables {
		err = errors.Join(err, writeLines(folder, t.name, n, func(line []byte, i int64) []byte {
			var e Event
			if g.Fill(i, &e); !t.has(&e) {
				return line
			}
			return t.appendJSON(line, &e)
		}))
	}
	return err
}

func writeLines(folder, table string, n int64, appendLine func(line []byte, i int64) []byte) (err error) {
	if err := os.MkdirAll(filepath.Join(folder, table), 0o755); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(folder, table, rowsFile))
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	for i := int64(0); i < n && err == nil; i++ {
		_, err = w.Write(appendLine(w.AvailableBuffer(), i))
	}
	return errors.Join(err, w.Flush(), f.Close())
}

// appendJSON appends the line of an event. The generator's texts need no escapes.
func (t eventTable) appendJSON(line []byte, e *Event) []byte {
	for i, c := range t.columns {
		line = append(append(append(line, "{,"[min(i, 1)], '"'), c.Name...), '"', ':')
		switch c.Type.Kind {
		case column.KindLong:
			line = strconv.AppendInt(line, c.number(e), 10)
		case column.KindTimestamp:
			line = time.UnixMicro(c.number(e)).UTC().AppendFormat(line, `"2006-01-02 15:04:05.000"`)
		default:
			line = append(append(append(line, '"'), c.text(e)...), '"')
		}
	}
	return append(line, '}', '\n')
}

// Definitions returns the statements that declare the tables in a folder that WriteJSON has filled.
func Definitions(folder string) []string {
	declare := func(name string, s *column.Schema, key []string, more string) string {
		if key != nil {
			more += ", PRIMARY KEY (`" + key[0] + "`) NOT ENFORCED"
		}
		path := syntax.QuoteString(filepath.Join(folder, name), syntax.Flink)
		return fmt.Sprintf("CREATE TABLE %s (%s%s) WITH ('connector' = 'filesystem', 'format' = 'json', 'path' = %s)", name, columnsOf(s), more, path)
	}
	all := []string{declare(sideTable, sideSchema, []string{"key"}, "")}
	for _, t := range eventTables {
		watermark := fmt.Sprintf(", WATERMARK FOR %[1]s AS %[1]s - INTERVAL '%d' SECOND", timeColumn, Late/time.Second)
		all = append(all, declare(t.name, t.schema(), t.key, watermark))
	}
	return all
}

// Statements returns a job, for Weir and for Flink, that runs the query and discards its changes.
func (q Query) Statements(in Input) ([]string, error) {
	plan, err := q.plan()
	if err != nil {
		return nil, err
	}
	text, err := q.Text()
	sink := fmt.Sprintf("CREATE TABLE answer (%s) WITH ('connector' = 'blackhole')", columnsOf(plan.Nodes[len(plan.Nodes)-1].Schema))
	return append(in.Definitions(q), sink, "INSERT INTO answer "+text), err
}

// Script returns statements as the text of an SQL file in Flink's dialect.
func Script(statements ...string) string {
	return "SET 'sql.dialect' = 'flink';\n" + strings.Join(statements, ";\n") + ";\n"
}

func columnsOf(s *column.Schema) string {
	names := map[column.Kind]string{column.KindLong: "BIGINT", column.KindTimestamp: "TIMESTAMP(3)", column.KindTimestampNTZ: "TIMESTAMP(3)"}
	var all []string
	for _, f := range s.Fields {
		name, ok := names[f.Type.Kind]
		if !ok {
			name = strings.ToUpper(f.Type.String())
		}
		all = append(all, "`"+f.Name+"` "+name)
	}
	return strings.Join(all, ", ")
}

// BuildOver returns the job of Statements.
func (q Query) BuildOver(connectors *spec.Registry, in Input) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		statements, err := q.Statements(in)
		if err != nil {
			return err
		}
		return q.buildScript(g, connectors, statements)
	}
}

// View is the table that the job of BuildView writes.
const View = "answer"

// BuildView returns a job that keeps the query's result as a materialized view.
func (q Query) BuildView(connectors *spec.Registry, in Input) func(*stream.Graph) error {
	return func(g *stream.Graph) error {
		text, err := q.Text()
		if err != nil {
			return err
		}
		return q.buildScript(g, connectors, append(in.Definitions(q), "CREATE MATERIALIZED VIEW "+View+" AS "+text))
	}
}

func (q Query) buildScript(g *stream.Graph, connectors *spec.Registry, statements []string) error {
	job, err := streaming.Compile(q.Name+".sql", Script(statements...), streaming.Options{Connectors: connectors})
	if err != nil {
		return err
	}
	_, err = exec.Build(g, job.Plan, exec.Options{Pipeline: q.Name, Connectors: connectors})
	return err
}
