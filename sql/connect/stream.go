package connect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/sql/timefilter"
)

// streamOptions is what the life of a query decides about its job.
type streamOptions struct {
	name string // of the pipeline
	// staging is the location of the Delta table that a staged job writes. Static inputs are stored beside it.
	staging     string
	properties  map[string]string // of that table
	sinkOptions map[string]string // of the sink that appends to it
}

// A streamJob is a stream as an SQL job.
type streamJob struct {
	script      string         // the same for the same plan, in any session
	fields      []column.Field // of the output
	query       *syntax.Query  // of the DataFrame, for lineage
	mode        string         // append, update or complete
	sources     []string       // for people, as is sink
	sink        string
	watermarked bool
	limited     bool // the script has asked for small batches

	// staged says that the job writes the staging table. In the mode complete that has the whole result at each
	// version. Otherwise it only gets rows added.
	staged bool
	// deliver, unless it is nil, must be called with each batch of the staging table.
	deliver func(*request, *frames.Source) error
	// refresh, unless it is nil, stores again the static inputs that may have changed.
	refresh func(*request) error

	statics []staticInput
	order   []*syntax.Order     // of a batch, by the columns of the staging table
	width   int                 // the number of those columns
	clocks  map[int]syntax.Expr // see findClocks
}

// A streamPlanner writes the script of one job.
type streamPlanner struct {
	*request
	options    streamOptions
	job        *streamJob
	statements []string
	declared   map[string]string // the tables of the script, by the names of their sources in the session
	lookups    int
	once       bool   // is the trigger
	copiedTo   string // the Delta table that job.deliver writes
}

// planStream writes the job of writeStream.start, and submits nothing. It creates the table of toTable.
func (r *request) planStream(m *wire.WriteStream, o streamOptions) (*streamJob, error) {
	f, err := r.frames.Relation(m.Input)
	if err != nil {
		return nil, err
	}
	job := &streamJob{fields: f.Fields, query: f.Query, mode: strings.ToLower(cmp.Or(m.OutputMode, "append"))}
	switch {
	case !f.Streaming:
		return nil, wire.Analysisf("WRITE_STREAM_NOT_ALLOWED", "writeStream needs a stream: use write, or readStream")
	case !slices.Contains([]string{"append", "update", "complete"}, job.mode):
		return nil, wire.Errorf(wire.IllegalArgumentException, "STREAMING_OUTPUT_MODE.INVALID",
			"the output mode is append, update or complete, not %q", m.OutputMode)
	case f.Query.OrderBy != nil && job.mode != "complete":
		return nil, wire.Analysisf("", "Sorting is not supported on a stream: use the output mode complete, or foreachBatch")
	}
	p := &streamPlanner{request: r, options: o, job: job, declared: map[string]string{}, once: m.Once}
	q := job.withSortKeys(withoutCTEs(f.Query, nil))
	if err := cmp.Or(p.writeSettings(q), p.findClocks(q)); err != nil {
		return nil, err
	}
	if q, err = p.declareInputs(q); err != nil {
		return nil, err
	}
	for _, function := range r.functions.declarations(q) {
		p.writef("%s", syntax.Print(function, syntax.Spark))
	}
	p.writef("CREATE VIEW result (%s) AS %s", strings.Join(stagedColumns(job.width), ", "), syntax.Print(q, syntax.Spark))
	if err := p.writeSink(m); err != nil {
		return nil, err
	}
	job.script = strings.Join(p.statements, ";\n") + ";\n"
	return job, nil
}

func (p *streamPlanner) writef(format string, args ...any) {
	p.statements = append(p.statements, fmt.Sprintf(format, args...))
}

func (p *streamPlanner) writeSettings(q *syntax.Query) error {
	all := jobOptions{
		"pipeline.name": p.options.name, "sql.dialect": "spark",
		streaming.OutputModeSetting: p.job.mode, streaming.TimeFiltersSetting: "arrival",
	}
	all[dialect.ZoneKey], _ = p.config.get(dialect.ZoneKey)
	all[dialect.ANSIKey], _ = p.config.get(dialect.ANSIKey)
	var forever, expiring bool // deduplications
	syntax.Walk(q, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Watermarked:
			p.job.watermarked = true
		case *syntax.Select:
			forever = forever || n.Distinct && frames.ReadsStream(n)
		case *syntax.SelectItem:
			forever = forever || strings.HasPrefix(n.Alias.Name, frames.FirstRow)
			expiring = expiring || strings.HasPrefix(n.Alias.Name, frames.FirstRowWithinWatermark)
		}
		return true
	})
	switch {
	case expiring && !p.job.watermarked:
		return wire.Analysisf("", "dropDuplicatesWithinWatermark needs a watermark: call withWatermark first")
	case expiring && forever:
		return wire.Unsupported("dropDuplicatesWithinWatermark beside another deduplication", "use only one of the two")
	case expiring:
		all[streaming.ExpirySetting] = "watermark"
	}
	for _, pair := range all.pairs() {
		p.writef("SET %s", pair)
	}
	return nil
}

// findClocks finds the columns of a complete result that depend only on the current time. The job computes them only
// for the groups that change, so the server computes them again for each batch.
func (p *streamPlanner) findClocks(q *syntax.Query) error {
	names, err := p.Resolver()
	if err != nil || p.job.mode != "complete" {
		return err
	}
	p.job.clocks = map[int]syntax.Expr{}
	for i, item := range q.Body.(*syntax.Select).Items {
		value, err := resolve.Value(item.X, names) // fails if it reads a column
		if err == nil && value.Bound != nil && timefilter.CallsClock(value.Bound) {
			p.job.clocks[i] = item.X
		}
	}
	return nil
}

// withSortKeys returns a query that has further columns in place of its ORDER BY, because a table has no order.
func (j *streamJob) withSortKeys(q *syntax.Query) *syntax.Query {
	top := *q.Body.(*syntax.Select)
	order := q.OrderBy
	if order == nil && j.mode == "complete" {
		order = orderOfText(top.From[0])
	}
	for _, o := range order {
		top.Items = append(slices.Clip(top.Items), &syntax.SelectItem{X: o.X})
		key := *o
		key.X = &syntax.Column{Name: syntax.NewName(stagedColumn(len(top.Items) - 1))}
		j.order = append(j.order, &key)
	}
	j.width = len(top.Items)
	return &syntax.Query{Body: &top}
}

// orderOfText returns the ORDER BY of spark.sql, as far as it names or repeats items of the SELECT list.
func orderOfText(from syntax.Table) (order []*syntax.Order) {
	rows, ok := from.(*syntax.DerivedTable)
	if !ok {
		return nil
	}
	list, ok := rows.Query.Body.(*syntax.Select)
	if !ok || len(list.Items) != len(rows.Alias.Columns) {
		return nil
	}
	for _, o := range rows.Query.OrderBy {
		text := syntax.Print(o.X, syntax.Spark)
		for i, item := range list.Items {
			if column.ContainsFold([]string{item.Alias.Name, syntax.Print(item.X, syntax.Spark), fmt.Sprint(i + 1)}, text) {
				key := *o
				key.X = &syntax.Column{Name: syntax.Name{rows.Alias.Columns[i]}}
				order = append(order, &key)
			}
		}
	}
	return order
}

// batch returns the DataFrame of some rows with the columns of the staging table.
func (j *streamJob) batch(rows syntax.Table) *frames.Source {
	all := &syntax.Select{From: []syntax.Table{rows}}
	for i := range max(len(j.fields), 1) {
		var x syntax.Expr = &syntax.Column{Name: syntax.NewName(stagedColumn(i))}
		if j.clocks[i] != nil {
			x = j.clocks[i]
		} else if j.stagesAsText(i) {
			t, _ := syntax.ParseType(frames.NullableText(j.fields[i].Type), syntax.Spark) // it was printed from a type
			x = &syntax.Cast{X: x, Type: t}
		} else if i < len(j.fields) && j.fields[i].Type.IsVoid() {
			x = &syntax.Literal{Kind: syntax.Null}
		}
		all.Items = append(all.Items, &syntax.SelectItem{X: x})
	}
	q := &syntax.Query{Body: all, OrderBy: j.order}
	return &frames.Source{Table: &syntax.DerivedTable{Query: q}, Columns: j.fields}
}

// stagesAsText reports whether Delta lacks the type of a column.
func (j *streamJob) stagesAsText(i int) bool {
	return i < len(j.fields) && j.fields[i].Type.IsInterval()
}

// stagedColumn names a column by its position, because the names of a DataFrame may repeat, or be invalid in Delta.
func stagedColumn(i int) string { return fmt.Sprint("c", i+1) }

func stagedColumns(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = stagedColumn(i)
	}
	return names
}

// jobOptions are settings or options in a script. Those without a value are left out.
type jobOptions map[string]string

func (o jobOptions) pairs() (all []string) {
	for _, key := range slices.Sorted(maps.Keys(o)) {
		if o[key] != "" {
			all = append(all, jobString(key)+" = "+jobString(o[key]))
		}
	}
	return all
}

func (o jobOptions) String() string { return strings.Join(o.pairs(), ", ") }

func jobString(text string) string { return syntax.QuoteString(text, syntax.Spark) }

// jobColumns declares columns, all of which may be null.
func jobColumns(fields []column.Field) string {
	all := make([]string, len(fields))
	for i, f := range fields {
		all[i] = sqltext.Backticks(f.Name) + " " + frames.NullableText(f.Type)
	}
	return strings.Join(all, ", ")
}

// impliedStreamSettings can only be confirmed.
var impliedStreamSettings = map[string]string{
	"multipleWatermarkPolicy": "min", "noDataMicroBatches.enabled": "true", "stopActiveRunOnRestart": "true",
	"statefulOperator.allowMultiple": "true", "fileSource.schema.forceNullable": "true",
}

// checkStreamSetting refuses a setting below spark.sql.streaming that would change results. A nil value resets it.
func checkStreamSetting(key string, value *string) error {
	name := strings.TrimPrefix(key, "spark.sql.streaming.")
	switch implied, known := impliedStreamSettings[name]; {
	case name == "checkpointLocation", name == "schemaInference": // which are read where they apply
		return nil
	case value == nil, known && strings.EqualFold(*value, implied):
		return nil
	case known:
		return fmt.Errorf("%s can only be %s here: remove it, or %s", key, implied, wire.UseSpark)
	}
	return wire.Unsupported("the setting "+key, "remove it, or "+wire.UseSpark)
}
