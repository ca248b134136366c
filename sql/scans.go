package sql

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/prune"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// pruning returns what computes the constants of a query's filters.
func (s *Session) pruning(ctx context.Context) prune.Session {
	compute := func(query string, out *result.OneRow) error {
		f, named := stmt.New(query, ""), s.named
		f.NoTables = true
		q, err := host{s}.Probe(ctx, f)
		s.named = named
		if err != nil {
			return err
		}
		return s.db.Stream(ctx, q, out)
	}
	return prune.Session{Select: compute, InUTC: s.db.Zone == "", Bytewise: !s.collated}
}

// narrowed returns the text that replaces t.from to t.to if a query needs only some files of a table, or only its log.
// That is a view with a name of its own, because elsewhere in the statement the same table may need all.
func (s *Session) narrowed(ctx context.Context, t *stmt.Ref, f *stmt.Fragment) (text string, err error) {
	filtered := t.Filter != nil || t.Counting != nil
	if !filtered && (t.Usage == nil || !s.barrier.mayApply(ctx)) ||
		t.To == t.From || hasThreePartName(f) || s.declared.has(t.String()) {
		return "", nil
	}
	full := *t
	if len(t.Path) == 1 {
		if hidden, err := s.db.HasTemporary(ctx, t.Path[0]); hidden || err != nil {
			return "", err
		}
		if f.Within != "" && !t.Top {
			full.Path = stmt.InLake([]string{f.Within, t.Path[0]})
		}
	}
	s.db.Scanner.Begin(ctx)
	tbl, snap, err := s.lake.Snapshot(ctx, full)
	other, isHive := errors.AsType[*lake.NotDeltaError](err)
	if view, err := s.barrier.narrowed(ctx, full, tbl, snap, err); view != "" || err != nil {
		return view, err
	}
	stored, isView := errors.AsType[*lake.ViewError](err)
	isView = isView && t.Filter != nil
	if !filtered || err != nil && !isHive && !isView || !s.lake.Allows(ctx, full.Path, catalog.Select) {
		return "", nil // it is for show to say why
	}
	if err := s.lake.May(ctx, full.Path, catalog.Select); err != nil { // which reports the read
		return "", err
	}
	if isView {
		return s.narrowedView(ctx, full, stored.View)
	}
	full.Version = fmt.Sprintf("part%d", len(s.scans)+1)
	if isHive {
		return full.View(), s.showHive(ctx, other.Table, full, t.Filter)
	}
	e := t.Filter.Predicate(snap.Schema(), s.pruning(ctx))
	if e == nil && t.Counting == nil {
		return "", nil
	}
	var files []*deltalake.AddFile
	if e == nil {
		files = slices.Collect(snap.AllFiles())
	} else if files, err = snap.FilesFor(e); err != nil {
		return "", nil
	}
	view := ""
	if t.Counting != nil {
		view = t.Counting.View(snap, files)
	}
	switch {
	case view != "":
		files = nil
		text, t.From = t.Counting.Rewrite()
	case len(files) == snap.NumFiles():
		t.Within = e
		return "", nil
	default:
		if err := snap.CheckRetained(ctx, slices.Values(files)); err != nil {
			return "", fmt.Errorf("table %s: %w", full, err)
		}
		key := fmt.Sprintf("%x", sha256.Sum256([]byte(e.Text)))
		if view, err = s.db.ViewOf(ctx, tbl, snap, &duck.Part{Files: files, Where: e, Name: key}); err != nil {
			return "", fmt.Errorf("table %s: %w", full, err)
		}
	}
	if snap == s.lake.Pinned(tbl) {
		s.lake.NoteRead(tbl, snap, e)
	}
	s.scan(full, snap, files)
	return text + full.View(), s.declare(ctx, full, view, shownAt{})
}

// narrowedView is narrowed for a stored view, whose tables get its filter.
func (s *Session) narrowedView(ctx context.Context, t stmt.Ref, v *catalog.View) (string, error) {
	t, err := s.apart(ctx, t)
	if err != nil {
		return "", err
	}
	s.viewParts++
	part := t
	part.Version = fmt.Sprint("view", s.viewParts)
	return part.View(), s.showView(ctx, t, v, part)
}

// hasThreePartName tells whether a statement has a name of three parts, which may be a column with its table
// and database.
func hasThreePartName(f *stmt.Fragment) bool {
	for i := range f.Toks[:max(len(f.Toks)-4, 0)] {
		if f.Toks[i].IsName() && f.Toks[i+1].Is(".") && f.Toks[i+2].IsName() && f.Toks[i+3].Is(".") {
			return true
		}
	}
	return false
}

func (s *Session) scan(t stmt.Ref, snap *deltalake.Snapshot, files []*deltalake.AddFile) {
	r := prune.Scan{Table: t.String(), Files: len(files), Of: snap.NumFiles(), Bytes: 0, Whole: snap.SizeBytes(),
		Partitions: false}
	for _, f := range files {
		r.Bytes += f.Size
	}
	s.scans, s.read = append(s.scans, r), s.read+r.Bytes
}

// explained is an Output that ends a plan with the files that it reads.
type explained struct {
	Output
	s *Session
}

func (e *explained) End() error {
	for _, r := range slices.Backward(e.s.scans) {
		text := fmt.Sprintf("%s: %d of %d files, %.1f of %.1f MB", r.Table, r.Files, r.Of, float64(r.Bytes)/1e6,
			float64(r.Whole)/1e6)
		if r.Partitions {
			text = fmt.Sprintf("%s: %d of %d partitions, %.1f MB", r.Table, r.Files, r.Of, float64(r.Bytes)/1e6)
		}
		if err := e.Row([]any{"files", text}); err != nil {
			return err
		}
	}
	return e.Output.End()
}

// plan is EXPLAIN and EXPLAIN ANALYZE.
func (s *Session) plan(ctx context.Context, f *stmt.Fragment, n *syntax.Explain, out Output) error {
	q, err := s.prepare(ctx, f.Part(n.Query.Span))
	if err != nil {
		return err
	}
	defer s.db.Invalidate() // ANALYZE runs a text that may be any statement
	q.Text = f.Src[:n.Query.From] + q.Text
	return s.answer(ctx, q, &explained{out, s})
}

// showHive makes the partitions of a table that a filter needs a view with the name of t.
func (s *Session) showHive(ctx context.Context, table *hive.Table, t stmt.Ref, where *prune.Where) error {
	text, read, err := s.external.HiveQuery(ctx, table, func(keys *deltalake.Schema) *deltalake.Expr {
		return where.Predicate(keys, s.pruning(ctx))
	})
	if err != nil {
		return err
	}
	read.Table = t.String()
	s.scans, s.read = append(s.scans, read), s.read+read.Bytes
	return s.declare(ctx, t, text, shownAt{})
}
