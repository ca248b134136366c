package connect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/batches"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/lifecycle"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/udf"
)

const (
	foreachBatchSink = "foreachBatch"
	// scriptOption is set by weir_batches.py, which then asks for the batches.
	scriptOption = "weir.batches"
	// batchPrefix begins the id of a batch's DataFrame. The run id and the batch id follow, after blanks.
	batchPrefix = ownPrefix + "batch "
)

// A streamingQuery connects a query with its session, and makes DataFrames of its batches.
type streamingQuery struct {
	*lifecycle.Query
	session  *session
	job      *streamJob
	sink     string          // the format, or foreachBatchSink
	inScript bool            // the script asks for its batches
	function *wire.PythonUDF // of foreachBatch from a plain client; a worker asks for the batches
	console  wire.ShowString // without its input
	counted  bool            // its end; guarded by queries.mu

	delivering sync.Mutex // held by nextBatch
	endCall    func()     // releases queries.calling, if this query holds it; guarded by delivering
	// batch is changed only by the one who delivers, with the session's turn.
	batch      keptBatch
	dropMemory func() // drops the rows of the sink memory
}

// A keptBatch is a batch as a temporary view.
type keptBatch struct {
	relation string // empty if there is none
	source   *frames.Source
	rows     int64
	drop     func()
}

// A batchOffer answers wire.NextBatch, in JSON. It is null when the query has ended.
type batchOffer struct {
	ID       int64  `json:"id"`
	Relation string `json:"relation"`
	Text     string `json:"text"` // for the console
}

func (q *streamingQuery) chooseSink(r *request, m *wire.WriteStream, options ioOptions, name string) error {
	q.sink = r.sourceFormat(m.Format)
	if m.ForeachBatch != nil {
		q.sink, q.function = foreachBatchSink, m.ForeachBatch.PythonFunction
	}
	q.inScript = options.take(scriptOption) != "" && (m.ForeachBatch != nil || strings.EqualFold(m.Format, "console"))
	switch {
	case q.sink == foreachBatchSink && !q.inScript && q.function == nil:
		return wire.Unsupported("foreachBatch without a Python function", wire.UseSpark)
	case q.sink == "memory" && name == "":
		return wire.Analysisf("", "queryName must be specified for memory sink")
	case q.sink != "console":
		return nil
	case !q.inScript && r.server.Who != nil: // the rows would be in the server's log
		return wire.Unsupported("the sink console on a server with logins", "use the sink memory, or weir run")
	}
	rows, err := strconv.ParseInt(cmp.Or(options.take("numRows"), "20"), 10, 32)
	if err != nil {
		return wire.Errorf(wire.IllegalArgumentException, "", "the option numRows must be a whole number")
	}
	q.console.NumRows = int32(rows)
	options["truncate"] = cmp.Or(options["truncate"], "true")
	truncates, err := options.flag("truncate")
	if truncates {
		q.console.Truncate = 20
	}
	return err
}

// nextBatch takes the outcome of a batch from the script, and waits for the next one.
func (all *queries) nextBatch(ctx context.Context, m *wire.NextBatch) (*wire.QueryResult, error) {
	q, err := all.find(m.RunID)
	if err != nil {
		return nil, err
	}
	if m.Failure != "" {
		q.Stop(errors.New("[FOREACH_BATCH_USER_FUNCTION_ERROR] " + m.Failure))
	}
	q.delivering.Lock()
	defer q.delivering.Unlock()
	q.endCall()
	if !q.inScript && q.function == nil || m.Failure == "" && m.Returned != q.batch.relation {
		return nil, wire.Errorf(wire.InvalidPlanInput, "", "the script does not have the batch %q", m.Returned)
	}
	if m.Returned != "" {
		q.Return(q.batch.rows)
	}
	offer, err := q.offer(ctx)
	if err != nil {
		switch {
		case ctx.Err() == nil || errors.Is(context.Cause(ctx), errAbandoned):
			q.Stop(err)
		case q.function == nil: // a worker may have died, which superviseWorker reports as a failure
			q.Stop(nil) // the script has ended, or has interrupted its operations
		}
		return nil, err
	}
	if offer != nil && q.function != nil {
		all.calling.Lock()
		q.endCall = sync.OnceFunc(all.calling.Unlock)
	}
	text, err := json.Marshal(offer)
	return &wire.QueryResult{Explain: &wire.Result[string]{Result: string(text)}}, err
}

// superviseWorker runs the function that a plain client has sent as a pickle. As in Spark, a Python process on the
// server does that. This worker joins the client's session, and asks for batches as a script under weir run does.
//
// Its end is reported as a script reports a failure, which also frees its batch and its turn. A query that has ended
// before keeps its outcome.
func (q *streamingQuery) superviseWorker() {
	_, _ = q.session.queries.nextBatch(q.session.ctx, &wire.NextBatch{RunID: q.id().RunID, Failure: q.runWorker().Error()})
}

// runWorker returns why the worker has ended, and never nil. It ends with the query at the latest.
func (q *streamingQuery) runWorker() error {
	s := q.session
	ctx, cancel := context.WithCancel(s.ctx)
	go func() { <-q.Done(); cancel() }()
	dir, err := os.MkdirTemp("", "weir-batches-*") // only the server's user can reach a socket in it
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	l, err := new(net.ListenConfig).Listen(ctx, "unix", dir+"/socket")
	if err != nil {
		return err
	}
	s.server.sessions.live.Go(func() { _ = s.server.answer(ctx, l, s) }) // if it fails, so do the worker's calls
	task := map[string]any{"socket": l.Addr().String(), "session": s.key.id, "query": q.id().ID, "run": q.id().RunID}
	task["python"], task["pickle"] = q.function.PythonVer, q.function.Command
	task["environment"] = map[string]string{"SPARK_CONNECT_MODE_ENABLED": "1"} // for an interpreter with all of PySpark
	return udf.RunPySpark(ctx, s.server.SQL.PythonLog, foreachBatchSink, batches.Module, task)
}

// deliverAll processes the batches of a sink that needs no script.
func (q *streamingQuery) deliverAll() error {
	for {
		offer, err := q.offer(q.session.ctx)
		if offer == nil || err != nil {
			return err
		}
		if offer.Text != "" { // as Spark's server does
			fmt.Fprintln(os.Stderr, offer.Text)
		}
		q.Return(q.batch.rows)
	}
}

// offer waits for the next batch, and does the server's part of processing it. It returns nil when the query ends.
func (q *streamingQuery) offer(ctx context.Context) (offer *batchOffer, _ error) {
	b, err := q.Next(ctx)
	if err != nil {
		return nil, err
	}
	err = q.session.do(ctx, func(r *request) error {
		if b == nil {
			q.dropBatch(r)
			return nil
		}
		if err := q.Location.Check(r.ctx); err != nil {
			return err
		}
		if err := q.keepBatch(r, b); err != nil {
			return fmt.Errorf("batch %d cannot be read: %w", b.ID, err)
		}
		offer = &batchOffer{ID: b.ID, Relation: q.batch.relation}
		switch {
		case q.sink == "memory":
			return q.fillMemoryTable(r)
		case q.sink == "console":
			return q.drawBatch(r, offer)
		case q.job.deliver != nil:
			return q.job.deliver(r, q.batch.source)
		}
		return nil
	})
	return offer, err
}

func (q *streamingQuery) keepBatch(r *request, b *lifecycle.Batch) error {
	q.dropBatch(r)
	var count int64
	kept, drop, err := r.keep(b.Schema(), func(yield func(*column.Batch, error) bool) {
		for rows, err := range b.Rows(r.ctx) {
			if err == nil {
				count += int64(rows.Len)
			}
			if !yield(rows, err) {
				return
			}
		}
	})
	if err != nil {
		return err
	}
	drop = r.observeRows(kept, q.job.query, drop)
	named := &syntax.DerivedTable{Query: sqltext.SelectAll(kept.Table)}
	named.Alias.Name = syntax.NewName("batch")[0]
	for _, f := range b.Schema().Fields {
		named.Alias.Columns = append(named.Alias.Columns, syntax.NewName(f.Name)...)
	}
	source := q.job.batch(&syntax.DerivedTable{Query: sqltext.SelectAll(named)})
	q.batch = keptBatch{fmt.Sprint(batchPrefix, q.Location.RunID, " ", b.ID), source, count, drop}
	if len(q.job.clocks) == 0 {
		return nil
	}
	// The rows are stored again with their time, so that all actions on the batch agree.
	timed, err := r.run(source.Table.(*syntax.DerivedTable).Query)
	if err != nil {
		return err
	}
	defer timed.Close()
	kept, dropTimed, err := r.keep(timed.Schema, timed.Batches(r.ctx))
	if err != nil {
		return err
	}
	dropTimed = r.observeRows(kept, source.Table.(*syntax.DerivedTable).Query, dropTimed)
	drop()
	q.batch.source, q.batch.drop = &frames.Source{Table: kept.Table, Columns: source.Columns}, dropTimed
	return nil
}

func (q *streamingQuery) dropBatch(r *request) {
	if q.batch.drop != nil {
		q.batch.drop()
	}
	q.batch, r.resolver = keptBatch{}, nil
}

func (b *keptBatch) frame() *wire.Relation {
	return &wire.Relation{CachedRemoteRelation: &wire.CachedRelation{RelationID: b.relation}}
}

// batchSource returns the DataFrame of a batch. A fenced script cannot use that, because its successor may already
// have written later batches.
func (r *request) batchSource(relation string) (*frames.Source, error) {
	runID, _, _ := strings.Cut(strings.TrimPrefix(relation, batchPrefix), " ")
	q, err := r.queries.find(runID)
	switch {
	case err != nil || q.batch.relation != relation:
		return nil, errors.New("the DataFrame of a batch lasts only until its function returns: collect its rows there")
	case q.sink == foreachBatchSink:
		return q.batch.source, q.Location.Check(r.ctx)
	}
	return q.batch.source, nil
}

func (q *streamingQuery) drawBatch(r *request, offer *batchOffer) error {
	show := q.console
	show.Input = q.batch.frame()
	drawn, err := r.show(&show, display.text)
	if err == nil {
		rule := strings.Repeat("-", 43)
		offer.Text = fmt.Sprintf("%s\nBatch: %d\n%[1]s\n%[3]s", rule, offer.ID, drawn.Columns[0].Value(0))
	}
	return err
}

// memoryRows names the rows of the sink memory. The name never changes, so views on its table follow.
func (q *streamingQuery) memoryRows() string { return batchPrefix + q.Location.RunID }

func (q *streamingQuery) createMemoryTable(r *request) (err error) {
	name := q.memoryRows()
	if q.dropMemory, err = r.sql.Keep(r.ctx, name, column.NewSchema(q.job.fields...), deltalake.Batches()); err != nil {
		return err
	}
	source := &frames.Source{Table: &syntax.TableName{Name: syntax.NewName(name)}, Columns: q.job.fields}
	q.batch = keptBatch{relation: name, source: source}
	return r.createView(&wire.CreateView{Input: q.batch.frame(), Name: q.Name, Replace: true})
}

func (q *streamingQuery) fillMemoryTable(r *request) error {
	rows, err := r.query(q.batch.frame())
	if err != nil {
		return err
	}
	defer rows.Close()
	parts := []*sql.Result{rows}
	if q.job.mode != "complete" {
		earlier, err := r.run(sqltext.SelectAll(&syntax.TableName{Name: syntax.NewName(q.memoryRows())}))
		if err != nil {
			return err
		}
		defer earlier.Close()
		parts = []*sql.Result{earlier, rows}
	}
	q.dropMemory()
	q.dropMemory, err = r.sql.Keep(r.ctx, q.memoryRows(), rows.Schema, func(yield func(*column.Batch, error) bool) {
		for _, part := range parts {
			for b, err := range part.Batches(r.ctx) {
				if !yield(b, err) {
					return
				}
			}
		}
	})
	return err
}
