package sql

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/journal"
	"github.com/weirstream/weir/sql/internal/lake"
	"github.com/weirstream/weir/sql/internal/stmt"
)

// This file resumes a script that runs again under its idempotency key, as a retried task does.
//
// Invariant: a statement that has changed the lake or written a file is recorded before the next one starts, and a
// recorded statement is skipped only if everything before it is unchanged. Statements that affect only the session run
// again, because the rest of the script needs their settings and temporary views.
//
// A process can die between a statement and its record. That one statement then runs again: a write finds its Delta
// transaction identifier and commits nothing, and a DROP or RENAME finds that its table is gone.

// A resumption is one run of a script under an idempotency key.
type resumption struct {
	key      string
	whole    bool // no other script runs under the key
	grammar  syntax.Dialect
	progress *journal.Progress
	script   []scriptStatement
	resumeAt int // the index after the last statement that has taken effect

	staged  map[string]journal.Step // of the open transaction
	sources map[int][]string        // the tables that statements have copied into the session, by index
}

type scriptStatement struct {
	text  string
	id    string // a digest of the text, and how often it occurs up to here
	chain string // as journal.Step.Chain
}

// resume loads the progress of Options.Once. It fails if the script was edited in a way that cannot be resumed.
func (s *Session) resume(ctx context.Context, src string, spans []syntax.Span) (*resumption, error) {
	progress, err := journal.LoadProgress(ctx, s.lake, s.opts.Once)
	if err != nil {
		return nil, err
	}
	r := &resumption{
		key: s.opts.Once, whole: s.opts.OnlyScript, grammar: s.grammar(), progress: progress,
		staged: map[string]journal.Step{}, sources: map[int][]string{},
	}
	chain, times := sha256.New(), map[string]int{}
	for _, span := range spans {
		text := span.Of(src)
		times[text]++
		if !r.isQuery(text) { // a query influences nothing, so it may be added or removed
			fmt.Fprintf(chain, "%q", text)
			for _, name := range slices.Sorted(maps.Keys(s.args)) {
				if strings.Contains(text, name) {
					fmt.Fprintf(chain, "%q=%q", name, fmt.Sprint(s.args[name]))
				}
			}
		}
		id := fmt.Sprintf("%x.%d", sha256.Sum256([]byte(text)), times[text])
		r.script = append(r.script, scriptStatement{text, id, fmt.Sprintf("%x", chain.Sum(nil))})
	}
	return r, r.checkEdits()
}

// runOnce runs the statement at an index of a script, unless an earlier try has.
func (s *Session) runOnce(ctx context.Context, r *resumption, i int, src string, span syntax.Span, out Output) error {
	if skipped, err := r.skips(i); err != nil {
		return err
	} else if skipped {
		return out.Done(fmt.Sprintf("statement %d is skipped: it ran in an earlier try", i+1), 0)
	}
	s.once = r.transactionID(i)
	if err := s.runSpan(deltalake.Once(ctx, s.once, 1), src, span, out); err != nil {
		return err
	}
	if control, _ := syntax.ParseControl(r.script[i].text); control == nil {
		r.finished(i, s.lake.Touched)
	} else if control.Action == "ROLLBACK" {
		clear(r.staged)
	}
	if s.tx.Open() {
		return nil
	}
	return r.record(ctx)
}

// checkEdits compares the script with the record. Steps that an edit has outdated run again if they are idempotent.
func (r *resumption) checkEdits() error {
	present := map[string]int{}
	for i, st := range r.script {
		present[st.id] = i
	}
	first := 0
	for id, step := range r.progress.Steps {
		i, ok := present[id]
		switch {
		case !ok && !r.whole: // it may belong to another script
		case ok && step.Chain == r.script[i].chain:
			r.resumeAt = max(r.resumeAt, i+1)
		case step.Lost:
			delete(r.progress.Steps, id)
		case step.Idempotent:
			step.Chain = "" // so that it also runs again if the edit is undone
			r.progress.Steps[id] = step
		case first == 0 || step.Number < first:
			first = step.Number
		}
	}
	if first > 0 {
		return fmt.Errorf("statement %d of an earlier try has taken effect, and it or one before it has changed since: "+
			"undo that edit to resume after it, or %s", first, r.howToRerun())
	}
	return nil
}

func (r *resumption) howToRerun() string {
	if r.whole {
		return "undo what the task has written and run all its statements again with weir dag clear --rerun"
	}
	return "undo what the statements have written and run them again with another key for --once"
}

// skips reports whether the statement at an index is left out.
func (r *resumption) skips(i int) (bool, error) {
	if i >= r.resumeAt {
		return false, nil
	}
	step, ok := r.progress.Steps[r.script[i].id]
	if ok && step.Lost && r.isNeeded(i) {
		return false, fmt.Errorf("this statement would read other rows than in the earlier try, because a later one has "+
			"changed its table since: %s. A script resumes here if it keeps those rows in a table of the lake",
			r.howToRerun())
	}
	// A task's queries only print to its log, and their tables may have been dropped since.
	return ok || r.whole && r.isQuery(r.script[i].text), nil
}

// isNeeded reports whether a statement that will run may use what the one at an index leaves in the session.
func (r *resumption) isNeeded(i int) bool {
	statement, _ := syntax.Parse(r.script[i].text, r.grammar)
	table, named := statement.(*syntax.Local)
	named = named && table.Verb == "CREATE"
	for _, later := range r.script[i+1:] {
		if r.progress.Steps[later.id].Chain == later.chain { // it is skipped
			continue
		}
		if !named || strings.Contains(strings.ToLower(later.text), strings.ToLower(table.Name.Name)) {
			return true
		}
	}
	return false
}

// transactionID returns the Delta transaction identifier for the commits of the statement at an index.
func (r *resumption) transactionID(i int) string {
	id := r.script[i].id
	if runs := r.progress.Steps[id].Runs; runs > 0 {
		return fmt.Sprintf("%s/%s.%d", r.key, id, runs+1)
	}
	return r.key + "/" + id
}

// finished notes a statement that has succeeded, with what it has touched.
func (r *resumption) finished(i int, touched lake.Touched) {
	st := r.script[i]
	statement, _ := syntax.Parse(st.text, r.grammar) // what Weir does not parse is not idempotent
	if !touched.Writes && !writesFiles(st.text, statement) {
		if !r.isQuery(st.text) && !isLazy(statement) {
			r.sources[i] = touched.Read
		}
		return
	}
	step := journal.Step{Number: i + 1, Chain: st.chain, Runs: r.progress.Steps[st.id].Runs + 1}
	if isIdempotent(statement) {
		step.Idempotent, step.Reads = true, touched.Read
	}
	r.staged[st.id] = step

	// Whatever has read a table before this change would now compute other rows, this statement included.
	for _, steps := range []map[string]journal.Step{r.progress.Steps, r.staged} {
		for id, earlier := range steps {
			if earlier.Chain != "" && touched.ChangedAny(earlier.Reads) {
				earlier.Idempotent, earlier.Reads = false, nil
				steps[id] = earlier
			}
		}
	}
	for j, read := range r.sources {
		if touched.ChangedAny(read) {
			r.staged[r.script[j].id] = journal.Step{Number: j + 1, Chain: r.script[j].chain, Lost: true}
		}
	}
}

// record stores the steps that were noted since the last call. It is called outside of a transaction.
func (r *resumption) record(ctx context.Context) error {
	if len(r.staged) == 0 {
		return nil
	}
	maps.Copy(r.progress.Steps, r.staged)
	clear(r.staged)
	return r.progress.Save(ctx)
}

func (r *resumption) isQuery(text string) bool {
	verb := syntax.Verb(text)
	if verb == "WITH" || verb == "FROM" { // these can also begin a write
		statement, _ := syntax.Parse(text, r.grammar)
		_, ok := statement.(*syntax.Query)
		return ok
	}
	return slices.Contains(stmt.QueryVerbs, verb)
}

// writesFiles reports whether DuckDB writes files for a statement, which the lake does not see.
func writesFiles(text string, statement syntax.Statement) bool {
	switch n := statement.(type) {
	case *syntax.InsertDirectory:
		return true
	case *syntax.Copy:
		return !n.From
	}
	return syntax.Verb(text) == "COPY" || syntax.Verb(text) == "EXPORT"
}

// isLazy reports whether a statement only defines a query, and keeps no rows.
func isLazy(statement syntax.Statement) bool {
	switch n := statement.(type) {
	case *syntax.Local:
		return n.Kind == "VIEW" || n.Kind == "MACRO" || n.Kind == "FUNCTION"
	case *syntax.DeclareVariable, *syntax.SetVariables, *syntax.Cache, *syntax.Copy, *syntax.Insert, *syntax.CreateTable:
		return false
	}
	return true
}

// isIdempotent reports whether a statement is known to add nothing when it runs again.
func isIdempotent(statement syntax.Statement) bool {
	switch n := statement.(type) {
	case *syntax.InsertDirectory, *syntax.CreateIndex:
		return true
	case *syntax.Insert:
		return n.Overwrite
	case *syntax.CreateTable:
		return n.Replace || n.IfNotExists
	case *syntax.Clone:
		return n.Target.Replace || n.Target.IfNotExists
	case *syntax.CreateSQLFunction:
		return n.Replace || n.IfNotExists
	case *syntax.CreateView:
		return n.Replace || n.IfNotExists
	case *syntax.CreateDatabase:
		return n.IfNotExists
	}
	return false
}
