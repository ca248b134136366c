package nexmark

import (
	"embed"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
)

//go:embed streaming
var streamingSQL embed.FS

// Text returns the query as streaming SQL in Flink's dialect, which Weir and Flink both run.
func (q Query) Text() (string, error) {
	text, err := streamingSQL.ReadFile("streaming/" + q.Name + ".sql")
	return strings.TrimSpace(string(text)), err
}

// SQLQueryNamed is QueryNamed, but also knows the query Kafka.
func SQLQueryNamed(name string) (Query, error) {
	if name == Kafka {
		return Query{Name: Kafka}, nil
	}
	return QueryNamed(name)
}

// undetermined has the columns in which two right answers may differ. A ranking may choose any of the bids that tie,
// and which rows q12 has depends on processing time.
var undetermined = map[string][]string{
	"q9":  {"bidder", "bid_extra"},
	"q12": {"bidder", "bid_count", "starttime", "endtime"},
	"q18": {"price", "channel", "url", "extra"},
	"q19": {"bidder", "channel", "url", "extra"},
}

// Determined returns the columns of the result on which all engines must agree.
func (q Query) Determined() (names []string, err error) {
	plan, err := q.plan()
	if err != nil {
		return nil, err
	}
	for _, f := range plan.Nodes[len(plan.Nodes)-1].Schema.Fields {
		if !slices.Contains(undetermined[q.Name], f.Name) {
			names = append(names, f.Name)
		}
	}
	return names, nil
}

const sideTable = "side_input"

var sideSchema = column.NewSchema(column.Col("key", column.Of(column.KindLong)), column.Col("value", column.Of(column.KindString)))

// uniqueAuctions are the queries whose Go jobs rely on one auction for each id. So that both do the same work, only their
// SQL has that key with RELY.
var uniqueAuctions = []string{"q4", "q6", "q9"}

// plan returns the plan of the query's text over inputs that the generator fills.
func (q Query) plan() (*plan.Plan, error) {
	inputs := map[string]plan.Input{sideTable: {Schema: sideSchema, Key: []string{"key"}}}
	for _, t := range eventTables {
		inputs[t.name] = plan.Input{Schema: t.schema(), Key: t.key, Time: timeColumn, Narrow: true}
	}
	text, err := q.Text()
	if err != nil {
		return nil, err
	}
	tables := map[string]*plan.Node{}
	for name, op := range inputs {
		if tables[name], err = new(plan.Plan).Add(name, op); err != nil {
			return nil, err
		}
	}
	var o optimize.Options
	if slices.Contains(uniqueAuctions, q.Name) {
		o.Unique = optimize.UniqueKeys{"auction": {"id"}}
	}
	return streaming.Query(text, tables, dialect.Flink, o)
}

// BuildSQL is Build from the query's text. It reads the same generator, and discards the result.
func (q Query) BuildSQL(g *stream.Graph) error {
	plan, err := q.plan()
	if err != nil {
		return err
	}
	events, inputs := Events(g), map[string]exec.Rows{}
	for _, n := range plan.Nodes {
		if i := slices.IndexFunc(eventTables, func(t eventTable) bool { return t.name == n.Name }); i >= 0 {
			inputs[n.Name] = eventTables[i].rows(events, n.Schema)
		} else if n.Name == sideTable {
			inputs[n.Name] = sideRows(g)
		}
	}
	rows, err := exec.Build(g, plan, exec.Options{Inputs: inputs})
	if err == nil {
		stream.Discard(rows[plan.Nodes[len(plan.Nodes)-1]], "answer")
	}
	return err
}

func sideRows(g *stream.Graph) exec.Rows {
	batch := column.NewBatch(sideSchema)
	for key, value := range SideInput() {
		batch.Columns[0].AppendLong(int64(key))
		batch.Columns[1].AppendString(value)
		batch.Len++
	}
	return stream.Read(g, sideTable, gen.Sequence(int64(batch.Len), func(i int64) exec.Row { return record.Row{Batch: batch, At: int32(i)} }, gen.Splits(1)))
}
