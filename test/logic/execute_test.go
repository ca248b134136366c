package logic

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/logic/suite"
)

// A feed has the batches of changes that replace one scan.
type feed struct {
	name     string
	batches  [][]exec.Row
	retracts bool
}

// newFeed splits a table into two batches. If the scan can retract, it also inserts and deletes rows that the table
// lacks, and deletes half of the table's rows for a while.
func newFeed(n *plan.Node, t *suite.Table) feed {
	rows := record.All(t.Project(n.Schema))
	first, second := rows[:t.Len/2], rows[t.Len/2:]
	if n.Mode != plan.Retract {
		return feed{name: n.Name, batches: [][]exec.Row{first, second}}
	}
	others := record.All(transientRows(t).Project(n.Schema))
	return feed{n.Name, [][]exec.Row{slices.Concat(first, others), deleted(first), rows, deleted(others)}, true}
}

// transientRows returns a row of nulls, and two rows that mix the values of different rows. They have new ids.
func transientRows(t *suite.Table) *column.Batch {
	b := column.NewBatch(t.Schema)
	for ; b.Len < 3; b.Len++ {
		b.Columns[0].AppendInt(int32(t.Len + b.Len))
		for k := 1; k < len(b.Columns); k++ {
			if b.Len == 0 || t.Len == 0 {
				b.Columns[k].AppendNull()
			} else {
				b.Columns[k].AppendFrom(t.Columns[k], k*b.Len%t.Len)
			}
		}
	}
	return b
}

func deleted(rows []exec.Row) []exec.Row {
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i].Change = stream.Delete
	}
	return rows
}

// feedPlan cuts a plan off after a node, and replaces its scans by inputs.
func feedPlan(p *plan.Plan, result *plan.Node, tables map[string]*suite.Table) (feeds []feed) {
	needed := map[*plan.Node]bool{result: true}
	for _, n := range slices.Backward(p.Nodes) {
		for _, input := range n.Inputs {
			needed[input] = needed[input] || needed[n]
		}
	}
	p.Nodes = slices.DeleteFunc(p.Nodes, func(n *plan.Node) bool { return !needed[n] })
	for _, n := range p.Nodes {
		if _, scans := n.Op.(plan.Scan); scans {
			n.Op = plan.Input{Schema: n.Schema, Key: n.Key, Mode: n.Mode}
			feeds = append(feeds, newFeed(n, tables[streaming.TableOfScan(n.Name)]))
		}
	}
	return feeds
}

// panicking lets the failure of a job end one case, and not the test.
type panicking struct{ testing.TB }

func (panicking) Helper()                           {}
func (panicking) Fatal(args ...any)                 { panic(fmt.Sprint(args...)) }
func (panicking) Fatalf(format string, args ...any) { panic(jobFailure(fmt.Sprintf(format, args...))) }

type jobFailure string

// execute runs the operators of a plan, and returns the rows that remain of the changes of one node.
func execute(t *testing.T, c *suite.Case, p *plan.Plan, result *plan.Node) (a suite.Answer) {
	defer func() {
		switch cause := recover().(type) {
		case nil:
		case jobFailure:
			a = suite.Failure(suite.Execution, errors.New(string(cause)))
		default:
			panic(cause)
		}
	}()
	const tap = "the answer"
	feeds := feedPlan(p, result, c.File.Tables)
	h := streamtest.New(panicking{t}, func(g *stream.Graph) error {
		o := exec.Options{Test: true, Inputs: map[string]exec.Rows{}, Taps: map[*plan.Node]string{result: tap}}
		for _, f := range feeds {
			o.Inputs[f.name] = stream.Read(g, f.name, gen.Sequence(0, func(int64) exec.Row { return exec.Row{} }))
		}
		_, err := exec.Build(g, p, o)
		return err
	}, nil, streamtest.KeyGroups(2))
	for round, more := 0, true; more; round++ {
		more = false
		for _, f := range feeds {
			if round < len(f.batches) {
				streamtest.PushAll(h, f.name, f.batches[round])
				more = true
			}
		}
	}
	h.Drain()
	a = applyChanges(result, streamtest.Rows[exec.Row](h, tap))
	if !hasStorableNames(c) {
		for k := range a.Columns {
			a.Columns[k].Name = ""
		}
	}
	reason, transient := firstRejection(h), slices.ContainsFunc(feeds, func(f feed) bool { return f.retracts })
	switch {
	case c.Kind == suite.Expr:
		return orderByID(a, c.From.Len, reason)
	case reason != "" && (!transient || c.Want.Error != ""): // A transient row may fail without changing the result.
		return suite.Failure(suite.Execution, errors.New(reason))
	}
	return a
}

func applyChanges(result *plan.Node, changes []exec.Row) suite.Answer {
	a := suite.AnswerOf(column.NewBatch(result.Schema))
	a.Unordered = true
	for _, change := range changes {
		row := suite.Cells(change.Batch.Columns, int(change.At))
		if !change.Gone() {
			a.Rows = append(a.Rows, row)
			continue
		}
		i := slices.IndexFunc(a.Rows, func(other []string) bool { return slices.Equal(row, other) })
		if i < 0 || result.Mode == plan.Append {
			panic(fmt.Sprintf("%v is retracted from a result that lacks it or only grows", row))
		}
		a.Rows = slices.Delete(a.Rows, i, i+1)
	}
	return a
}

// firstRejection returns the reason of the first dead letter, or "".
func firstRejection(h *streamtest.Harness) string {
	for _, op := range h.Job().Graph().Operators {
		if op.Name != exec.Rejected {
			continue
		}
		if letters := streamtest.Rows[exec.Row](h, exec.Rejected); letters != nil {
			return letters[0].Batch.Column("reason").StringAt(int(letters[0].At))
		}
	}
	return ""
}

// orderByID removes the last column, which has the position of each row. A missing row has failed for the reason given.
func orderByID(a suite.Answer, count int, reason string) suite.Answer {
	rows, last := make([][]string, count), len(a.Columns)-1
	for _, row := range a.Rows {
		id, err := strconv.Atoi(row[last])
		if err != nil || id >= count || rows[id] != nil {
			panic(fmt.Sprintf("the result has the extra row %v", row))
		}
		rows[id] = row[:last]
	}
	if len(a.Rows) < count && reason == "" {
		panic("a row is lost without a dead letter")
	}
	for id := range rows {
		if rows[id] == nil {
			rows[id], reason = []string{"!" + reason}, ""
		}
	}
	a.Columns, a.Rows = a.Columns[:last], rows
	return a
}
