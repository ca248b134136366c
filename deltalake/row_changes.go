package deltalake

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math"

	"github.com/weirstream/weir/deltalake/column"
)

// RowChanges are deletions, updates and inserts that the caller has computed, for example with a query engine over a
// scan with ScanOptions.Positions.
type RowChanges struct {
	Operation  string            // for the history, such as UPDATE
	Parameters map[string]string // of the operation, for the history
	Actions    []RowAction

	// Rows has one row for each change. Its first three columns are a FileNumber, a RowNumber and an integer index
	// into Actions. The others hold new values, under the names of the table's columns. Deletions and updates come
	// first, ordered by file and row. Inserts follow with a null file. Only a few batches are in memory at a time.
	Rows iter.Seq2[*Batch, error]

	Adds *Schema // columns that the table gets if it lacks them; nil: none

	// Options.Read is required. Positions refer to its snapshot, and the changed rows satisfy its filter.
	Options WriteOptions
}

// A RowAction is what happens to some rows of RowChanges.
type RowAction struct {
	Action  MergeAction // MatchedUpdate, MatchedDelete or NotMatchedInsert
	Columns []string    // that an update or an insert sets
}

// A ChangedTwiceError says that RowChanges has several changes for one row of the table.
type ChangedTwiceError struct {
	File int   // FileNumber
	Row  int64 // RowNumber
}

// Error implements error.
func (e *ChangedTwiceError) Error() string {
	return fmt.Sprintf("deltalake: row %d of file %d is changed twice", e.Row, e.File)
}

// ChangeRows applies changes in one commit. Constraints, generated columns, deletion vectors, row tracking and the
// change feed work as in Merge. After a *ConflictError the caller must compute the changes again on a new version.
func (t *Table) ChangeRows(ctx context.Context, c RowChanges) (*Metrics, error) {
	read := c.Options.Read
	if read == nil || c.Rows == nil {
		return nil, errors.New("deltalake: RowChanges needs Rows and Options.Read")
	}
	m := &Merge{Options: c.Options}
	for _, a := range c.Actions {
		if a.Action > NotMatchedInsert {
			return nil, fmt.Errorf("deltalake: RowChanges has the action %d; use MatchedUpdate, MatchedDelete or NotMatchedInsert", a.Action)
		}
		m.Clauses = append(m.Clauses, MergeClause{Action: a.Action})
	}
	return t.attempt(ctx, read.Snapshot, func(s *Snapshot) (*Commit, *changes, error) {
		mg := &merging{t: t, s: s, m: m, d: &changes{}}
		if err := mg.begin(ctx, c.Operation, c.Adds); err != nil {
			return nil, mg.d, err
		}
		next, stop := iter.Pull2(c.Rows)
		defer stop()
		files := s.Files()
		rc := &rowChanger{mg: mg, actions: c.Actions, in: changeReader{next: next, actions: c.Actions, files: len(files), file: -1}}
		if err := rc.run(ctx, files, read.Filter); err != nil {
			return nil, mg.d, errors.Join(err, mg.rw.abort())
		}
		commit, err := mg.finish(ctx, c.Operation, c.Parameters, read.Filter)
		return commit, mg.d, err
	})
}

// A rowChanger is the second half of a merge whose verdicts come from outside.
type rowChanger struct {
	mg      *merging
	actions []RowAction
	in      changeReader
	updates []func(before, src *Batch) (*Batch, error) // by action
	filter  *Expr                                      // of the ReadSet, bound; nil: all rows

	deletesOnly bool // no action updates
}

func (rc *rowChanger) run(ctx context.Context, files []*AddFile, filter *Expr) (err error) {
	mg := rc.mg
	if filter != nil {
		if rc.filter, err = filter.Bind(mg.rw.wide); err != nil {
			return err
		}
	}
	rc.deletesOnly = true
	for _, a := range rc.actions {
		rc.deletesOnly = rc.deletesOnly && a.Action != MatchedUpdate
		rc.updates = append(rc.updates, func(before, src *Batch) (*Batch, error) {
			values, err := rc.values(a, src)
			if err != nil {
				return nil, err
			}
			return mg.assign(before, values)
		})
	}
	if err := rc.in.fill(); err != nil {
		return err
	}
	for n, a := range files {
		if rc.filter == nil || mg.s.fileMayMatch(rc.filter, a) {
			mg.d.reads = append(mg.d.reads, a)
		}
		if rc.in.inFile(n) {
			if err := rc.file(ctx, n, a); err != nil {
				return err
			}
		}
	}
	return rc.inserts()
}

// file carries out the changes of the nth file.
func (rc *rowChanger) file(ctx context.Context, n int, a *AddFile) error {
	mg, rw := rc.mg, rc.mg.rw
	old, err := mg.t.deletedRows(ctx, a.DeletionVector)
	if err != nil {
		return err
	}
	rows, counted := a.NumRecords()
	hit := newRowSet()
	// take makes the next changes the merge's source. They must be of live rows in [from, to).
	take := func(from, to int64, most int) (todo []verdict, err error) {
		if mg.src, todo, err = rc.in.take(n, to, most); err != nil {
			return nil, err
		}
		for _, v := range todo {
			if v.row < from || old != nil && old.has(v.row) {
				return nil, noRow(a, v.row)
			}
			hit.add(v.row)
		}
		return todo, nil
	}
	unread := rc.deletesOnly && rw.feed == nil && counted
	if unread {
		for more := true; more && err == nil; {
			var todo []verdict
			todo, err = take(0, rows, defaultBatchRows)
			more = len(todo) > 0
		}
		mg.d.m.RowsDeleted += hit.count
	} else {
		rest, filter := hit, (*Expr)(nil)
		if mg.s.usesVectors() { // the other rows stay where they are
			if rest = nil; counted {
				filter = rc.filter
			}
		}
		err = mg.s.readRows(ctx, a, old, rw.wide, filter, defaultBatchRows, func(b *Batch, first int64, alive []int32) error {
			rows = max(rows, first+int64(b.Len))
			todo, err := take(first, first+int64(b.Len), math.MaxInt)
			if err != nil {
				return err
			}
			return mg.changeBatch(b, first, alive, todo, rest, rc.updates)
		})
	}
	if err != nil {
		return err
	}
	if rc.in.inFile(n) {
		return noRow(a, rc.in.row(rc.in.at))
	}
	mg.d.remove(a, rw.now)
	if old != nil {
		rows -= old.count
	}
	switch {
	case hit.count == rows: // no row stays
	case mg.s.usesVectors():
		rw.mark(a, old, hit)
	case unread:
		return rw.copyRest(ctx, a, old, hit)
	}
	return nil
}

func noRow(a *AddFile, row int64) error {
	return fmt.Errorf("deltalake: RowChanges names row %d of %s, which is not among the rows that were read", row, a.Path)
}

// inserts writes the rows that follow those of all files.
func (rc *rowChanger) inserts() error {
	for in := &rc.in; in.b != nil; {
		byAction := make([][]int32, len(rc.actions))
		for ; in.at < in.b.Len; in.at++ {
			byAction[in.action(in.at)] = append(byAction[in.action(in.at)], int32(in.at))
		}
		for i, rows := range byAction {
			if len(rows) == 0 {
				continue
			}
			values, err := rc.values(rc.actions[i], rowsOf(in.values, rows))
			if err == nil {
				err = rc.mg.insertValues(values, len(rows))
			}
			if err != nil {
				return err
			}
		}
		if err := in.fill(); err != nil {
			return err
		}
	}
	return nil
}

// values returns what an action sets, by the table's columns.
func (rc *rowChanger) values(a RowAction, src *Batch) (values []*Vector, err error) {
	schema := rc.mg.s.spec.schema
	values = make([]*Vector, len(schema.Fields))
	for _, name := range a.Columns {
		i, from := schema.Index(name), src.Schema.Index(name)
		if i < 0 || from < 0 {
			return nil, fmt.Errorf("deltalake: column %q must be both in the table and in the rows of RowChanges", name)
		}
		cast := column.Caster{Zone: rc.mg.m.Options.TimeZone, Adds: "RowChanges.Adds"}
		if values[i], err = cast.Column(src.Columns[from], schema.Fields[i].Type, name); err != nil {
			return nil, err
		}
		if err := values[i].CheckText(name); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// A changeReader reads RowChanges.Rows and checks their form and order.
type changeReader struct {
	next    func() (*Batch, error, bool)
	actions []RowAction
	files   int // of the snapshot

	b      *Batch // nil at the end
	values *Batch // the columns of b behind the first three
	at     int    // the next row of b

	file int // of the last row that was checked; files after an insert
	last int64
}

func (r *changeReader) row(i int) int64  { return r.b.Columns[1].Longs[i] }
func (r *changeReader) action(i int) int { return int(r.b.Columns[2].Ints[i]) }

// inFile tells whether the next change is one of the nth file.
func (r *changeReader) inFile(n int) bool {
	return r.b != nil && r.at < r.b.Len && !r.b.Columns[0].Null(r.at) && int(r.b.Columns[0].Ints[r.at]) == n
}

// fill moves on to the next batch with rows if the current one is used up.
func (r *changeReader) fill() error {
	for r.b == nil || r.at == r.b.Len {
		b, err, ok := r.next()
		if r.b, r.at = b, 0; err != nil || !ok {
			return err
		}
		if err := r.check(); err != nil {
			return err
		}
		values := &Schema{Fields: b.Schema.Fields[3:]}
		if r.values != nil && !values.Struct().Equal(r.values.Schema.Struct()) {
			return errors.New("deltalake: the batches of RowChanges have different schemas")
		}
		r.values = &Batch{Schema: values, Len: b.Len, Columns: b.Columns[3:]}
	}
	return nil
}

func (r *changeReader) check() error {
	c := r.b.Columns
	if len(c) < 3 || c[0].Type.Kind != KindInteger || c[1].Type.Kind != KindLong || c[2].Type.Kind != KindInteger {
		return errors.New("deltalake: the rows of RowChanges must begin with a file (integer), a row (long) and an action (integer)")
	}
	for i := range r.b.Len {
		if c[2].Null(i) || r.action(i) < 0 || r.action(i) >= len(r.actions) {
			return fmt.Errorf("deltalake: a row of RowChanges names none of its %d actions", len(r.actions))
		}
		insert := r.actions[r.action(i)].Action == NotMatchedInsert
		if insert != c[0].Null(i) || !insert && c[1].Null(i) {
			return errors.New("deltalake: in RowChanges an insert has no file, and any other change has a file and a row")
		}
		if insert {
			r.file = r.files
			continue
		}
		file, row := int(c[0].Ints[i]), r.row(i)
		switch {
		case file < 0 || file >= r.files:
			return fmt.Errorf("deltalake: RowChanges names file %d, and the table has %d files", file, r.files)
		case file == r.file && row == r.last:
			return &ChangedTwiceError{file, row}
		case file < r.file || file == r.file && row < r.last:
			return errors.New("deltalake: RowChanges must be ordered by file and row, with inserts last")
		}
		r.file, r.last = file, row
	}
	return nil
}

// take returns the next changes of the nth file's rows below a number, at most so many, and a batch of their values.
func (r *changeReader) take(n int, below int64, most int) (values *Batch, todo []verdict, err error) {
	values = NewBatch(r.values.Schema)
	for {
		var rows []int32
		for ; r.inFile(n) && r.row(r.at) < below && len(todo) < most; r.at++ {
			todo = append(todo, verdict{row: r.row(r.at), source: int32(len(todo)), clause: r.action(r.at)})
			rows = append(rows, int32(r.at))
		}
		if len(rows) == 0 {
			return values, todo, nil
		}
		values.Gather(r.values, rows)
		if err := r.fill(); err != nil {
			return nil, nil, err
		}
	}
}
