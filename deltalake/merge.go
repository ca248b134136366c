package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// MergeAction is what a clause of a merge does.
type MergeAction uint8

// The clauses of a merge. Update and delete act on rows of the table, insert on
// rows of the source.
const (
	MatchedUpdate MergeAction = iota
	MatchedDelete
	NotMatchedInsert
	NotMatchedBySourceUpdate
	NotMatchedBySourceDelete
)

// MergeClause is one WHEN of a merge. For each row the first clause of its kind
// whose condition is true acts.
type MergeClause struct {
	Action MergeAction
	If     *Expr // nil: always
	// Set gives the new value of columns by name. nil sets every column that the
	// source has too (UPDATE * and INSERT *); not for NotMatchedBySourceUpdate.
	Set map[string]*Expr
}

// Merge describes a MERGE INTO. In its expressions columns are qualified with the
// aliases; a name that only one side has needs none.
type Merge struct {
	Source       iter.Seq2[*Batch, error] // is held in memory
	On           *Expr                    // which rows match; equalities between both sides make it fast
	TargetAlias  string                   // of the table; "target"
	SourceAlias  string                   // "source"
	Clauses      []MergeClause
	EvolveSchema bool    // add source columns that the table lacks, for clauses without Set
	Adds         *Schema // columns that the table gets if it lacks them, for clauses with Set; nil: none
	Options      WriteOptions
}

// Merge changes, deletes and inserts rows by comparing the table with a source,
// in one commit. Two source rows that would change the same row of the table are
// an error. After a conflict it runs again on the new version, unless the source
// was computed from the table (Options.Read).
func (t *Table) Merge(ctx context.Context, m Merge) (*Metrics, error) {
	m.TargetAlias = cmp.Or(m.TargetAlias, "target")
	m.SourceAlias = cmp.Or(m.SourceAlias, "source")
	if err := m.validate(); err != nil {
		return nil, err
	}
	src, err := collect(m.Source, 4*t.opts.Memory)
	if err != nil {
		return nil, err
	}
	if src == nil { // without a row nothing can match, whatever the names
		src = NewBatch(&Schema{})
		m.On = &Expr{Op: "lit", Val: column.BoolOf(false), Text: "false"}
		all := m.Clauses
		m.Clauses = nil
		for _, c := range all {
			if c.Action >= NotMatchedBySourceUpdate {
				m.Clauses = append(m.Clauses, c)
			}
		}
	}
	merge := func(s *Snapshot) (*Commit, *changes, error) {
		mg := &merging{t: t, s: s, m: &m, src: src, d: &changes{}}
		c, err := mg.run(ctx)
		if c != nil {
			m.Options.Read.addTo(c)
		}
		return c, mg.d, err
	}
	if read := m.Options.Read; read != nil {
		return t.attempt(ctx, read.Snapshot, merge)
	}
	return t.retried(ctx, merge)
}

func (m *Merge) validate() error {
	var errs []error
	if m.Source == nil {
		errs = append(errs, errors.New("deltalake: merge: Source is not set"))
	}
	if m.On == nil {
		errs = append(errs, errors.New("deltalake: merge: On is not set"))
	}
	if len(m.Clauses) == 0 {
		errs = append(errs, errors.New("deltalake: merge: there are no Clauses"))
	}
	if strings.EqualFold(m.TargetAlias, m.SourceAlias) {
		errs = append(errs, fmt.Errorf("deltalake: merge: both sides are called %q", m.TargetAlias))
	}
	for i, c := range m.Clauses {
		if c.Action == NotMatchedBySourceUpdate && c.Set == nil {
			errs = append(errs, fmt.Errorf("deltalake: merge: clause %d updates rows without source, so it needs Set", i+1))
		}
	}
	return errors.Join(errs...)
}

// collect copies a source into one batch.
func collect(source iter.Seq2[*Batch, error], limit int64) (*Batch, error) {
	var all *Batch
	for b, err := range source {
		if err != nil {
			return nil, err
		}
		if err := b.CheckText(); err != nil {
			return nil, err
		}
		if all == nil {
			all = NewBatch(b.Schema)
		} else if b.Schema != all.Schema && !b.Schema.Struct().Equal(all.Schema.Struct()) {
			return nil, errors.New("deltalake: the batches of a source have different schemas")
		}
		all.Gather(b, column.AllRows(b.Len))
		if size := all.Bytes(); size > limit {
			return nil, fmt.Errorf("deltalake: a merge source of more than %d bytes does not fit in memory; merge it in parts", limit)
		}
	}
	return all, nil
}

// merging is one try of a merge on one snapshot.
type merging struct {
	t       *Table
	s       *Snapshot // with the schema that the merge leaves
	m       *Merge
	src     *Batch
	d       *changes
	meta    *Metadata
	matched []bool // source rows that match a row of the table
	keys    []joinKey
	index   *joinIndex
	rw      *rewriter
	ids     *identityFiller

	keyRange *Expr // fulfilled by every row that can match; nil: all rows are of interest
}

// joinKey is one equality between a target and a source expression.
type joinKey struct{ target, source *Expr }

// begin checks that the table allows the clauses, gives it the columns of add that it lacks, and opens the writers.
func (mg *merging) begin(ctx context.Context, operation string, add *Schema) (err error) {
	if slices.ContainsFunc(mg.m.Clauses, func(c MergeClause) bool { return c.Action != NotMatchedInsert }) {
		if err := mg.s.checkRemoval(operation); err != nil {
			return err
		}
	}
	if err := mg.evolve(add); err != nil {
		return err
	}
	mg.rw = newRewriter(ctx, mg.t, mg.s, mg.d, mg.m.Options)
	mg.ids, err = mg.s.spec.filler()
	return err
}

func (mg *merging) run(ctx context.Context) (*Commit, error) {
	if err := mg.begin(ctx, "MERGE", mg.added()); err != nil {
		return nil, err
	}
	mg.matched = make([]bool, mg.src.Len)
	on, err := mg.qualify(mg.m.On, mg.s.spec.schema)
	if err != nil {
		return nil, err
	}
	mg.splitKeys(on)
	mg.buildIndex()
	narrow, err := mg.narrow(on)
	if err != nil {
		return nil, err
	}
	p, err := mg.pairing(on, narrow)
	if err != nil {
		return nil, err
	}
	prune, err := mg.prune(on)
	if err != nil {
		return nil, err
	}
	for _, a := range mg.s.Files() {
		if prune != nil && !mg.s.fileMayMatch(prune, a) {
			continue
		}
		if err := mg.file(ctx, a, p); err != nil {
			return nil, errors.Join(err, mg.rw.abort())
		}
	}
	if err := mg.inserts(); err != nil {
		return nil, errors.Join(err, mg.rw.abort())
	}
	return mg.finish(ctx, "MERGE", predicateParameter(mg.m.On.String()), prune)
}

// finish closes the writers and returns the commit, or nil if nothing has changed. All rows that were read satisfy
// the filter.
func (mg *merging) finish(ctx context.Context, operation string, parameters map[string]string, filter *Expr) (*Commit, error) {
	err := mg.rw.close(ctx)
	if err != nil {
		return nil, err
	}
	if mg.ids.used() {
		if mg.meta, err = mg.ids.marked(mg.s.metadata); err != nil {
			return nil, errors.Join(err, mg.rw.abort())
		}
	}
	if len(mg.d.adds)+len(mg.d.removes) == 0 && mg.meta == nil {
		return nil, nil
	}
	c := &Commit{Operation: operation, Parameters: parameters, Metadata: mg.meta, Filter: filter, ReadAll: filter == nil,
		AppID: mg.m.Options.AppID, AppVersion: mg.m.Options.AppVersion, UserMetadata: mg.m.Options.UserMetadata}
	if mg.meta != nil {
		if c.Protocol, err = mg.s.raised(mg.s.spec.schema, mg.meta.Configuration); err != nil {
			return nil, errors.Join(err, mg.t.dropMade(ctx, mg.s, mg.d.adds, mg.d.changes))
		}
	}
	return c, nil
}

// added returns the columns that the table gets if it lacks them, or nil.
func (mg *merging) added() *Schema {
	all := slices.ContainsFunc(mg.m.Clauses, func(c MergeClause) bool {
		return c.Set == nil && (c.Action == MatchedUpdate || c.Action == NotMatchedInsert)
	})
	switch {
	case len(mg.src.Schema.Fields) == 0:
		return nil
	case mg.m.EvolveSchema && all:
		return mg.src.Schema
	}
	return mg.m.Adds
}

// evolve widens the schema by the columns of add, which may be nil.
func (mg *merging) evolve(add *Schema) error {
	if add == nil {
		return nil
	}
	m, err := MergeSchema(mg.s.metadata, add)
	if err != nil || m == mg.s.metadata {
		return err
	}
	spec, err := mg.s.newSpec(m)
	if err != nil {
		return err
	}
	next := *mg.s
	next.metadata, next.spec = m, spec
	mg.s, mg.meta = &next, m
	return nil
}

// qualify puts the alias in front of names that have none, and checks the others.
func (mg *merging) qualify(e *Expr, target *Schema) (*Expr, error) {
	if e == nil {
		return nil, nil
	}
	c := *e
	c.Args = make([]*Expr, len(e.Args))
	for i, a := range e.Args {
		q, err := mg.qualify(a, target)
		if err != nil {
			return nil, err
		}
		c.Args[i] = q
	}
	if e.Op != "col" {
		return &c, nil
	}
	if len(e.Name) > 1 {
		if strings.EqualFold(e.Name[0], mg.m.TargetAlias) {
			c.Name = append([]string{"t"}, e.Name[1:]...)
			return &c, nil
		}
		if strings.EqualFold(e.Name[0], mg.m.SourceAlias) {
			c.Name = append([]string{"s"}, e.Name[1:]...)
			return &c, nil
		}
	}
	inT, inS := target.Index(e.Name[0]) >= 0, mg.src.Schema.Index(e.Name[0]) >= 0
	switch {
	case inT && inS:
		return nil, fmt.Errorf("deltalake: merge: column %q is on both sides; write %s.%s or %s.%s", e.Name[0], mg.m.TargetAlias, e.Name[0], mg.m.SourceAlias, e.Name[0])
	case inT:
		c.Name = append([]string{"t"}, e.Name...)
	case inS:
		c.Name = append([]string{"s"}, e.Name...)
	default:
		return nil, fmt.Errorf("deltalake: merge: column %q is on neither side, which are called %s and %s", e.Name[0], mg.m.TargetAlias, mg.m.SourceAlias)
	}
	return &c, nil
}

// sides tells which sides an expression reads.
func sides(e *Expr) (target, source bool) {
	if e.Op == "col" {
		return e.Name[0] == "t", e.Name[0] == "s"
	}
	for _, a := range e.Args {
		t, s := sides(a)
		target, source = target || t, source || s
	}
	return target, source
}

// splitKeys finds the equalities between both sides in a conjunction.
func (mg *merging) splitKeys(e *Expr) {
	switch {
	case e.Op == "and":
		mg.splitKeys(e.Args[0])
		mg.splitKeys(e.Args[1])
	case e.Op == "=":
		lt, ls := sides(e.Args[0])
		rt, rs := sides(e.Args[1])
		var k joinKey
		switch {
		case lt && !ls && rs && !rt:
			k = joinKey{e.Args[0], e.Args[1]}
		case ls && !lt && rt && !rs:
			k = joinKey{e.Args[1], e.Args[0]}
		default:
			return
		}
		if mg.hashable(k) {
			mg.keys = append(mg.keys, k)
		}
	}
}

// hashable tells whether equal values of both sides have equal key texts: plain
// columns of the same family of types.
func (mg *merging) hashable(k joinKey) bool {
	family := func(e *Expr, s *Schema) int {
		if e.Op != "col" || len(e.Name) != 2 {
			return 0
		}
		i := s.Index(e.Name[1])
		if i < 0 {
			return 0
		}
		switch s.Fields[i].Type.Kind {
		case KindByte, KindShort, KindInteger, KindLong:
			return 1
		case KindString, KindBinary:
			return 2
		case KindDate:
			return 3
		case KindTimestamp, KindTimestampNTZ:
			return 4
		case KindBoolean:
			return 5
		}
		return 0
	}
	f := family(k.target, mg.s.spec.schema)
	return f != 0 && f == family(k.source, mg.src.Schema)
}

// prune returns a condition on the table, bound, that every row which can match
// fulfils; nil when all rows are of interest.
func (mg *merging) prune(on *Expr) (*Expr, error) {
	for _, c := range mg.m.Clauses {
		if c.Action == NotMatchedBySourceUpdate || c.Action == NotMatchedBySourceDelete {
			return nil, nil
		}
	}
	var out *Expr
	if mg.src.Len == 0 {
		out = &Expr{Op: "lit", Val: column.BoolOf(false), Text: "false"}
	}
	for _, k := range mg.keys {
		v := mg.src.Column(k.source.Name[1])
		var lo, hi column.Scalar
		for i := range v.Len {
			x := column.ScalarAt(v, i)
			if x.Kind == column.NullScalar {
				continue
			}
			if c, ok := x.Compare(lo); lo.Kind == column.NullScalar || ok && c < 0 {
				lo = x
			}
			if c, ok := x.Compare(hi); hi.Kind == column.NullScalar || ok && c > 0 {
				hi = x
			}
		}
		if lo.Kind == column.NullScalar {
			continue
		}
		col := &Expr{Op: "col", Name: k.target.Name[1:], Text: k.target.Name[1]}
		lit := func(x column.Scalar) *Expr { return &Expr{Op: "lit", Val: x, Text: x.Text()} }
		out = And(out, And(expr.Binary(">=", col, lit(lo)), expr.Binary("<=", col, lit(hi))))
	}
	mg.keyRange = out
	for _, c := range conjuncts(on, nil) {
		if t, s := sides(c); t && !s {
			out = And(out, unqualify(c))
		}
	}
	if out == nil {
		return nil, nil
	}
	return out.Bind(mg.s.spec.schema)
}

func conjuncts(e *Expr, to []*Expr) []*Expr {
	if e.Op == "and" {
		return conjuncts(e.Args[1], conjuncts(e.Args[0], to))
	}
	return append(to, e)
}

// unqualify turns a condition on the target alone into one on the table.
func unqualify(e *Expr) *Expr {
	c := *e
	c.Args = make([]*Expr, len(e.Args))
	for i, a := range e.Args {
		c.Args[i] = unqualify(a)
	}
	if e.Op == "col" {
		c.Name = e.Name[1:]
	}
	return &c
}

// narrow is the schema of the target columns that decide what happens to a row.
func (mg *merging) narrow(on *Expr) (*Schema, error) {
	need := map[string]bool{}
	var walk func(e *Expr)
	walk = func(e *Expr) {
		if e.Op == "col" && e.Name[0] == "t" {
			need[strings.ToLower(e.Name[1])] = true
		}
		for _, a := range e.Args {
			walk(a)
		}
	}
	walk(on)
	for _, c := range mg.m.Clauses {
		if c.If == nil {
			continue
		}
		q, err := mg.qualify(c.If, mg.s.spec.schema)
		if err != nil {
			return nil, err
		}
		walk(q)
	}
	out := &Schema{}
	for _, f := range mg.s.spec.schema.Fields {
		if need[strings.ToLower(f.Name)] {
			out.Fields = append(out.Fields, f)
		}
	}
	if len(out.Fields) == 0 {
		out.Fields = mg.s.spec.schema.Fields[:1]
	}
	return out, nil
}

// pairing holds what decides about rows, bound to pairs of a narrow target row
// and a source row.
type pairing struct {
	schema *Schema // narrow
	pair   *Schema // struct t, struct s
	rest   *Expr   // of the condition, all of it; nil when the keys say it all
	ifs    []*Expr // of the clauses
}

func (mg *merging) pairing(on *Expr, narrow *Schema) (*pairing, error) {
	p := &pairing{schema: narrow, pair: NewSchema(Col("t", narrow.Struct()), Col("s", mg.src.Schema.Struct()))}
	if len(conjuncts(on, nil)) > len(mg.keys) {
		e, err := on.Bind(p.pair)
		if err != nil {
			return nil, err
		}
		p.rest = e
	}
	for _, c := range mg.m.Clauses {
		var e *Expr
		if c.If != nil {
			q, err := mg.qualify(c.If, mg.s.spec.schema)
			if err == nil {
				e, err = q.Bind(p.pair)
			}
			if err != nil {
				return nil, err
			}
			if t, s := sides(q); t && c.Action == NotMatchedInsert || s && c.Action >= NotMatchedBySourceUpdate {
				return nil, fmt.Errorf("deltalake: merge: condition %q reads the side that is not there", c.If)
			}
		}
		p.ifs = append(p.ifs, e)
	}
	return p, nil
}

// pairBatch lines up rows of both sides.
func pairBatch(pair *Schema, target *Batch, trows []int32, source *Batch, srows []int32) *Batch {
	gather := func(typ *Type, b *Batch, rows []int32, n int) *Vector {
		v := &Vector{Type: typ, Len: n}
		for i := range typ.Fields {
			c := NewVector(typ.Fields[i].Type)
			if b == nil {
				c.AppendNulls(n)
			} else {
				c.Gather(b.Columns[i], rows)
			}
			v.Children = append(v.Children, c)
		}
		return v
	}
	n := max(len(trows), len(srows))
	return &Batch{Schema: pair, Len: n, Columns: []*Vector{
		gather(pair.Fields[0].Type, target, trows, n), gather(pair.Fields[1].Type, source, srows, n),
	}}
}

// verdict is what happens to one row of the table.
type verdict struct {
	row    int64 // in the file
	source int32 // -1 without
	clause int
}
